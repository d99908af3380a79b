package coordinator

import (
	"context"
	"slices"
	"strings"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/admission"
	"convoy/keys"
	"convoy/ps/control"
)

// tokenService answers the calls of api.Tokens.
type tokenService struct {
	api.UnimplementedTokensServer
	*node
	links *links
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
	if issuer, err := keys.ImportIssuer(req.GetIssuer()); err != nil || issuer.Pin() != s.cfg.Keys.Pin() {
		return nil, status.Error(codes.InvalidArgument, "this is not the cluster's authority: name the folder that its keys were made in")
	}
	state, _, err := s.issuer()
	if err != nil || slices.ContainsFunc(req.Keys, func(k *api.KeyRecord) bool { return control.Key(state, k.Serial) == nil }) {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokensEnable{TokensEnable: req}}); err != nil {
			return nil, err
		}
	}
	return s.ListTokens(ctx, nil)
}

func (s *tokenService) CreateToken(ctx context.Context, req *api.CreateTokenRequest) (*api.CreateTokenResponse, error) {
	_, issuer, err := s.issuer()
	if err != nil {
		return nil, err
	}
	t, err := admission.NewToken(issuer, keys.Role(req.GetRole()), req.GetValidSeconds(), int(req.GetUses()))
	if err != nil {
		return nil, invalid(err)
	}
	return &api.CreateTokenResponse{Token: t.Text()}, s.propose(ctx, &api.Entry{Body: &api.Entry_TokenPut{TokenPut: t.Record()}})
}

func (s *tokenService) ListTokens(context.Context, *api.ListTokensRequest) (*api.TokenList, error) {
	state, _, err := s.issuer()
	if err != nil {
		return nil, err
	}
	list := &api.TokenList{Tokens: state.Tokens, Keys: state.Keys}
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
		if t, err := admission.ParseToken(text); err == nil && t.Genuine(issuer) {
			known = t.Record()
		}
		if known == nil {
			shown, _, _ := strings.Cut(strings.TrimPrefix(text, "cv1-"), "-")
			return nil, status.Errorf(codes.NotFound, "there is no token %.8q: `coordinator token list` shows the IDs; for a token that is not listed, give its whole text", shown)
		}
		revoked = append(revoked, &api.TokenRecord{Id: known.Id, Role: known.Role, ExpiresUnix: known.ExpiresUnix, Uses: known.Uses, Revoked: true})
	}
	for _, t := range revoked {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokenPut{TokenPut: t}}); err != nil {
			return nil, err
		}
		s.audit(caller(ctx), "RevokeTokens", t.Id, nil) // logChange would write a whole token
	}
	return s.ListTokens(ctx, nil)
}

func (s *tokenService) Evict(ctx context.Context, req *api.EvictRequest) (*api.TokenList, error) {
	state, issuer, err := s.issuer()
	if err != nil {
		return nil, err
	}
	var serials [][]byte
	for _, name := range req.GetNames() {
		if !slices.ContainsFunc(state.Keys, func(k *api.KeyRecord) bool { return k.Name == name }) {
			return nil, status.Errorf(codes.NotFound, "there is no key %.32q: `coordinator token list` shows the names", name)
		}
		if s.isMember(name) {
			return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s is a member: remove it first with `coordinator cluster remove %[1]s`", name)
		}
	}
	for _, k := range state.Keys {
		if slices.Contains(req.Names, k.Name) && !s.cfg.Keys.Revoked(k.Serial) {
			serials = append(serials, k.Serial)
		}
	}
	if len(serials) > 0 {
		list, err := issuer.Revocation(serials...)
		if err == nil {
			_, err = (&keyService{node: s.node}).Revoke(ctx, &api.KeysRevoke{List: list})
		}
		if err == nil {
			err = s.cfg.Keys.Revoke(list) // the answer must not wait for tendKeys
		}
		if err != nil {
			return nil, err
		}
	}
	return s.ListTokens(ctx, nil)
}
