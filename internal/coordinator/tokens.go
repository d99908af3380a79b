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
	"convoy/internal/cluster/admission"
	"convoy/internal/system/platform"
	"convoy/keys"
	"convoy/ps/control"
)

// joinTokenService implements the gRPC services api.TokensServer and api.PeopleServer. It creates and revokes
// join tokens, and issues TLS keys in exchange for them.
type joinTokenService struct {
	api.UnimplementedTokensServer
	api.UnimplementedPeopleServer
	*serviceBase
	endpoints *netEndpoints
	// keyNamesMu serialises the calls that assign or revoke the names of TLS keys. Without it, a person
	// could create or use a token in the middle of being evicted.
	keyNamesMu sync.Mutex
}

var errJoinTokensDisabled = status.Error(codes.FailedPrecondition, "this cluster takes no tokens yet: give it its authority with `coordinator token enable DIR`; a cluster with its account's keys needs only that account's first `coordinator token create`")

// tokenStateAndIssuer returns the FSM's records of join tokens and keys, and the certificate authority
// that signs them. It returns an error if the cluster has not enabled tokens.
func (s *joinTokenService) tokenStateAndIssuer() (*api.TokenState, keys.Issuer, error) {
	if s.cfg.Keys == nil {
		return nil, keys.Issuer{}, errTLSDisabled
	}
	state := s.replica.FSM().JoinTokenState()
	issuer, err := keys.ImportIssuer(state.GetIssuer())
	// The Raft log may hold a previous certificate authority, which must not be used.
	if err != nil || issuer.Pin() != s.cfg.Keys.Pin() {
		return nil, keys.Issuer{}, errJoinTokensDisabled
	}
	return state, issuer, nil
}

func (s *joinTokenService) EnableTokens(ctx context.Context, req *api.TokensEnable) (*api.TokenList, error) {
	if s.cfg.Keys == nil {
		return nil, errTLSDisabled
	}
	pin := s.cfg.Keys.Pin()
	if issuer, err := keys.ImportIssuer(req.GetIssuer()); err != nil || issuer.Pin() != pin {
		return nil, status.Error(codes.InvalidArgument, "this is not the cluster's authority: name the folder that its keys were made in")
	}
	req.Pin = pin[:]
	state, _, err := s.tokenStateAndIssuer()
	if err != nil {
		if err := platform.CheckSecrets(s.cfg.Dir); err != nil {
			return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s would keep the authority's key in its store: %v", s.cfg.ID, err)
		}
	}
	if err != nil || slices.ContainsFunc(req.Keys, func(k *api.KeyRecord) bool { return control.FindIssuedKey(state, k.Serial) == nil }) {
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokensEnable{TokensEnable: req}}); err != nil {
			return nil, err
		}
	}
	return s.ListTokens(ctx, nil)
}

func (s *joinTokenService) CreateToken(ctx context.Context, req *api.CreateTokenRequest) (*api.CreateTokenResponse, error) {
	return s.issueToken(ctx, keys.Role(req.GetRole()), req, "")
}

// issueToken creates a join token with the lifetime and the number of uses in terms, and records it in
// the Raft log. If name is not empty, the token is personal: it issues keys only for that name.
func (s *joinTokenService) issueToken(ctx context.Context, role keys.Role, terms *api.CreateTokenRequest, name string) (*api.CreateTokenResponse, error) {
	for {
		_, issuer, err := s.tokenStateAndIssuer()
		if err != nil {
			return nil, err
		}
		t, err := admission.NewToken(issuer, admission.OriginRunningCluster, role, terms.GetValidSeconds(), int(terms.GetUses()))
		if err != nil {
			return nil, invalidArgument(err)
		}
		record := t.PublicRecord()
		record.Name = name
		// Try again if the ID is taken. Tokens with equal terms that are created in the same second
		// share only a million possible IDs.
		if known, _ := control.FindJoinToken(s.replica.FSM().JoinTokenState(), t.ID); known == nil {
			return &api.CreateTokenResponse{Token: t.TextWithSecret()}, s.propose(ctx, &api.Entry{Body: &api.Entry_TokenPut{TokenPut: record}})
		}
	}
}

func (s *joinTokenService) ListTokens(context.Context, *api.ListTokensRequest) (*api.TokenList, error) {
	state, _, err := s.tokenStateAndIssuer()
	if err != nil {
		return nil, err
	}
	list := &api.TokenList{Tokens: state.Tokens, Keys: state.Keys, Owners: slices.Sorted(maps.Keys(s.replica.FSM().JobOwnerNames()))}
	for _, k := range state.Keys {
		if s.cfg.Keys.Revoked(k.Serial) {
			list.RevokedSerials = append(list.RevokedSerials, k.Serial)
		}
	}
	return list, nil
}

// RevokeTokens revokes join tokens by their IDs or their full texts. It looks up all tokens before it
// revokes any. A token that was created offline and never used is not in the Raft log, so it needs its
// full text.
func (s *joinTokenService) RevokeTokens(ctx context.Context, req *api.RevokeTokensRequest) (*api.TokenList, error) {
	state, issuer, err := s.tokenStateAndIssuer()
	if err != nil {
		return nil, err
	}
	var revoked []*api.TokenRecord
	for _, text := range req.GetTokens() {
		known, _ := control.FindJoinToken(state, text)
		if t, err := admission.ParseToken(text); err == nil && t.Verify(issuer) {
			known, _ = control.FindJoinToken(state, t.ID)
			known = cmp.Or(known, t.PublicRecord())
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

func (s *joinTokenService) revokeTokens(ctx context.Context, records []*api.TokenRecord) error {
	for _, t := range records {
		t = proto.CloneOf(t)
		t.Revoked = true
		if err := s.propose(ctx, &api.Entry{Body: &api.Entry_TokenPut{TokenPut: t}}); err != nil {
			return err
		}
		// Audit only the token's ID. auditCall would log the request, which can contain the token's
		// secret.
		s.writeAuditLog(callerIdentity(ctx), "RevokeTokens", t.Id, nil)
	}
	return nil
}
