package coordinator

import (
	"bytes"
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/keys"
	"convoy/ps/control"
)

// A person is identified by a name, and can have any number of TLS keys. Only a personal token, which
// is a join token bound to a name, adds a key to an existing name. Evicting the name revokes all its
// keys.

// unrevokedKeys returns the records of the TLS keys that have a name and are not revoked, oldest first.
func (s *joinTokenService) unrevokedKeys(state *api.TokenState, name string) []*api.KeyRecord {
	return lists.Where(state.Keys, func(k *api.KeyRecord) bool { return k.Name == name && !s.cfg.Keys.Revoked(k.Serial) })
}

// unspentPersonalTokens returns the join tokens that are bound to a person's name, and are neither
// revoked nor used up. It includes expired tokens.
func unspentPersonalTokens(state *api.TokenState) []*api.TokenRecord {
	return lists.Where(state.Tokens, func(t *api.TokenRecord) bool {
		if t.Name == "" || t.Revoked {
			return false
		}
		_, used := control.FindJoinToken(state, t.Id)
		return t.Uses == 0 || used < t.Uses
	})
}

func isTokenExpired(t *api.TokenRecord) bool { return time.Now().After(time.Unix(t.ExpiresUnix, 0)) }

func isHumanRole(role keys.Role) bool { return slices.Contains(humanRoles, role) }

func (s *joinTokenService) CreatePersonalToken(ctx context.Context, req *api.PersonalTokenRequest) (*api.CreateTokenResponse, error) {
	s.keyNamesMu.Lock()
	defer s.keyNamesMu.Unlock()
	state, _, err := s.tokenStateAndIssuer()
	if err != nil {
		return nil, err
	}
	who, existingKeys, defaultRole := callerIdentity(ctx), s.unrevokedKeys(state, req.GetName()), keys.User
	if who.Name == req.GetName() && isHumanRole(who.Role) {
		defaultRole = who.Role
	} else if len(existingKeys) > 0 && isHumanRole(keys.Role(existingKeys[len(existingKeys)-1].Role)) {
		defaultRole = keys.Role(existingKeys[len(existingKeys)-1].Role)
	}
	person := keys.Identity{Role: cmp.Or(keys.Role(req.GetTerms().GetRole()), defaultRole), Name: req.GetName()}
	if err := person.Check(); err != nil {
		return nil, invalidArgument(err)
	}
	processKey := lists.Find(existingKeys, func(k *api.KeyRecord) bool { return !isHumanRole(keys.Role(k.Role)) })
	// A user with no valid key on record may have been evicted during this call. A restored cluster
	// may have lost the record, so there the user counts as unknown only if the name is revoked.
	unknown := len(existingKeys) == 0 && (!s.replica.FSM().RestoredFromBackup() || s.cfg.Keys.Revoked(keys.NameSerial(who.Name)))
	switch {
	case !isHumanRole(person.Role):
		return nil, status.Errorf(codes.InvalidArgument, "--name is for people, not for a %s: leave it out, or give --role user or admin", person.Role)
	case who.Role == keys.User && person != who:
		return nil, status.Errorf(codes.PermissionDenied, "%v may not make a token for %v: ask an admin, or make your own with `coordinator token create --name %s`", who, person, who.Name)
	case who.Role == keys.User && unknown:
		return nil, status.Errorf(codes.PermissionDenied, "the cluster has no record of the key of %v: ask an admin to run `coordinator token create --name %s`", who, who.Name)
	case person.Name == caAdminIdentityName || s.isMember(person.Name):
		return nil, status.Errorf(codes.AlreadyExists, "the name %s belongs to the cluster or one of its coordinators: choose another one", person.Name)
	case processKey != nil:
		return nil, status.Errorf(codes.AlreadyExists, "a %s has the name %s: choose another one, or free it with `coordinator cluster evict %[2]s`", processKey.Role, person.Name)
	}
	return s.issueToken(ctx, person.Role, req.GetTerms(), person.Name)
}

// Evict revokes all TLS keys and personal tokens of the named people or processes. It validates all
// names before it revokes anything.
func (s *joinTokenService) Evict(ctx context.Context, req *api.EvictRequest) (*api.TokenList, error) {
	s.keyNamesMu.Lock()
	defer s.keyNamesMu.Unlock()
	state, _, err := s.tokenStateAndIssuer()
	if err != nil {
		return nil, err
	}
	known := s.replica.FSM().JobOwnerNames()
	for _, k := range state.Keys {
		known[k.Name] = true
	}
	for _, t := range state.Tokens {
		known[t.Name] = t.Name != ""
	}
	for _, name := range req.GetNames() {
		mayHaveKey := s.replica.FSM().RestoredFromBackup() && keys.Identity{Role: keys.User, Name: name}.Check() == nil
		switch {
		case s.isMember(name):
			return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s is a member: remove it first with `coordinator cluster remove %[1]s`", name)
		case name == caAdminIdentityName || !known[name] && !mayHaveKey:
			return nil, status.Errorf(codes.NotFound, "there is no key %.32q: `coordinator token list` shows the names, and `coordinator keys revoke` revokes a hand-made key that it lacks", name)
		}
	}
	if err := s.revokeCredentialsByName(ctx, req.GetNames()...); err != nil {
		return nil, err
	}
	return s.ListTokens(ctx, nil)
}

// revokeCredentialsByName revokes the personal tokens and all TLS keys of the names, including keys
// that have no record in the Raft log. The caller must hold keyNamesMu.
func (s *joinTokenService) revokeCredentialsByName(ctx context.Context, names ...string) error {
	state := s.replica.FSM().JoinTokenState()
	var serials [][]byte
	for _, name := range names {
		serials = append(serials, keys.NameSerial(name))
		serials = append(serials, lists.Map(s.unrevokedKeys(state, name), (*api.KeyRecord).GetSerial)...)
	}
	return s.revokeTokensAndKeys(ctx, names, serials)
}

// revokeDerivedCredentials revokes the personal tokens that the holders of the revoked keys could have
// created, and the keys that were issued for those tokens. Otherwise the thief of a key that was made
// offline could keep access after `keys revoke`. The caller must hold keyNamesMu.
func (s *joinTokenService) revokeDerivedCredentials(ctx context.Context, revokedKeySerials [][]byte) error {
	state, _, err := s.tokenStateAndIssuer()
	if err != nil {
		return nil // a cluster without join tokens has no derived credentials
	}
	var names []string
	for _, k := range state.Keys {
		if !s.cfg.Keys.Revoked(k.Serial) && slices.ContainsFunc(revokedKeySerials, func(serial []byte) bool { return bytes.Equal(serial, k.Serial) }) {
			names = append(names, k.Name)
		}
	}
	var serials [][]byte
	for _, name := range names {
		for _, k := range s.unrevokedKeys(state, name) {
			if t, _ := control.FindJoinToken(state, k.Token); t.GetName() != "" {
				serials = append(serials, k.Serial)
			}
		}
	}
	return s.revokeTokensAndKeys(ctx, names, serials)
}

// revokeTokensAndKeys revokes the personal tokens of the names, and then the TLS keys with the serial
// numbers.
func (s *joinTokenService) revokeTokensAndKeys(ctx context.Context, names []string, keySerials [][]byte) error {
	state, issuer, err := s.tokenStateAndIssuer()
	if err != nil {
		return err
	}
	theirs := lists.Where(unspentPersonalTokens(state), func(t *api.TokenRecord) bool { return slices.Contains(names, t.Name) })
	if err := s.revokeTokens(ctx, theirs); err != nil || len(keySerials) == 0 {
		return err
	}
	list, err := issuer.Revocation(keySerials...)
	if err == nil {
		err = s.proposeRevocationList(ctx, list)
	}
	if err != nil {
		return err
	}
	// Apply the revocation locally before responding, without waiting for runKeyMaintenance.
	return s.cfg.Keys.Revoke(list)
}
