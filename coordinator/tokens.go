package coordinator

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strings"
	"sync"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/admission"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/ps/control"
)

// tokenService answers the calls of api.Tokens.
type tokenService struct {
	api.UnimplementedTokensServer
	api.UnimplementedPeopleServer
	*node
	links *links
	// naming lets one call at a time give out or revoke names. Otherwise a person could make a
	// token, or use one, in the middle of their eviction.
	naming sync.Mutex
}

var errNoTokens = status.Error(codes.FailedPrecondition, "this cluster takes no tokens yet: give it its authority with `coordinator token enable DIR`")

// issuer returns the log's tokens, and the authority that signs for them.
func (s *tokenService) issuer() (*api.TokenState, keys.Issuer, error) {
	if s.cfg.Keys == nil {
		return nil, keys.Issuer{}, errNoKeys
	}
	state := s.replica.FSM().Tokens()
	issuer, err := keys.ImportIssuer(state.GetIssuer())
	if err != nil || issuer.Pin() != s.cfg.Keys.Pin() { // the log may have an earlier authority
		return nil, keys.Issuer{}, errNoTokens
	}
	return state, issuer, nil
}

func (s *tokenService) EnableTokens(ctx context.Context, req *api.TokensEnable) (*api.TokenList, error) {
	if s.cfg.Keys == nil {
		return nil, errNoKeys
	}
	pin := s.cfg.Keys.Pin()
	if issuer, err := keys.ImportIssuer(req.GetIssuer()); err != nil || issuer.Pin() != pin {
		return nil, status.Error(codes.InvalidArgument, "this is not the cluster's authority: name the folder that its keys were made in")
	}
	req.Pin = pin[:]
	state, _, err := s.issuer()
	if err != nil {
		if err := platform.CheckSecrets(s.cfg.Dir); err != nil {
			return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s would keep the authority's key in its store: %v", s.cfg.ID, err)
		}
	}
	if err != nil || slices.ContainsFunc(req.Keys, func(k *api.KeyRecord) bool { return control.Key(state, k.Serial) == nil }) {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokensEnable{TokensEnable: req}}); err != nil {
			return nil, err
		}
	}
	return s.ListTokens(ctx, nil)
}

func (s *tokenService) CreateToken(ctx context.Context, req *api.CreateTokenRequest) (*api.CreateTokenResponse, error) {
	return s.create(ctx, keys.Role(req.GetRole()), req, "")
}

// create makes and records a token with the validity and uses of terms. With a name it is personal.
func (s *tokenService) create(ctx context.Context, role keys.Role, terms *api.CreateTokenRequest, name string) (*api.CreateTokenResponse, error) {
	for {
		_, issuer, err := s.issuer()
		if err != nil {
			return nil, err
		}
		t, err := admission.NewToken(issuer, admission.Recorded, role, terms.GetValidSeconds(), int(terms.GetUses()))
		if err != nil {
			return nil, invalid(err)
		}
		record := t.Record()
		record.Name = name
		if known, _ := control.Token(s.replica.FSM().Tokens(), t.ID); known == nil { // tokens of one second and equal terms have only a million IDs
			return &api.CreateTokenResponse{Token: t.Text()}, s.propose(ctx, &api.Entry{Body: &api.Entry_TokenPut{TokenPut: record}})
		}
	}
}

func (s *tokenService) ListTokens(context.Context, *api.ListTokensRequest) (*api.TokenList, error) {
	state, _, err := s.issuer()
	if err != nil {
		return nil, err
	}
	list := &api.TokenList{Tokens: state.Tokens, Keys: state.Keys, Owners: slices.Sorted(maps.Keys(s.replica.FSM().Owners()))}
	for _, k := range state.Keys {
		if s.cfg.Keys.Revoked(k.Serial) {
			list.RevokedSerials = append(list.RevokedSerials, k.Serial)
		}
	}
	return list, nil
}

// RevokeTokens checks all tokens before it revokes one. The log does not have a token that was made
// offline and never used, so that needs its whole text.
func (s *tokenService) RevokeTokens(ctx context.Context, req *api.RevokeTokensRequest) (*api.TokenList, error) {
	state, issuer, err := s.issuer()
	if err != nil {
		return nil, err
	}
	var revoked []*api.TokenRecord
	for _, text := range req.GetTokens() {
		known, _ := control.Token(state, text)
		if t, err := admission.ParseToken(text); err == nil && t.Verify(issuer) {
			known, _ = control.Token(state, t.ID)
			known = cmp.Or(known, t.Record())
		}
		if known == nil {
			shown, _, _ := strings.Cut(strings.TrimPrefix(text, "cv1-"), "-")
			return nil, status.Errorf(codes.NotFound, "there is no token %.8q: `coordinator token list` shows the IDs; for a token that is not listed, give its whole text", shown)
		}
		revoked = append(revoked, known)
	}
	if err := s.revokeTokens(ctx, revoked); err != nil {
		return nil, err
	}
	return s.ListTokens(ctx, nil)
}

func (s *tokenService) revokeTokens(ctx context.Context, records []*api.TokenRecord) error {
	for _, t := range records {
		t = proto.CloneOf(t)
		t.Revoked = true
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokenPut{TokenPut: t}}); err != nil {
			return err
		}
		s.audit(caller(ctx), "RevokeTokens", t.Id, nil) // logChange would write a whole token
	}
	return nil
}
