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

// A person is a name with any number of keys. Only a personal token adds a key to a name, and an
// eviction ends all of them.

// validKeys returns the records of a name's keys that are not revoked, the oldest first.
func (s *tokenService) validKeys(state *api.TokenState, name string) []*api.KeyRecord {
	return lists.Where(state.Keys, func(k *api.KeyRecord) bool { return k.Name == name && !s.cfg.Keys.Revoked(k.Serial) })
}

// openTokens returns the personal tokens that are neither revoked nor used up. They may have expired.
func openTokens(state *api.TokenState) []*api.TokenRecord {
	return lists.Where(state.Tokens, func(t *api.TokenRecord) bool {
		if t.Name == "" || t.Revoked {
			return false
		}
		_, used := control.Token(state, t.Id)
		return t.Uses == 0 || used < t.Uses
	})
}

func expired(t *api.TokenRecord) bool { return time.Now().After(time.Unix(t.ExpiresUnix, 0)) }

func isPerson(role keys.Role) bool { return slices.Contains(people, role) }

func (s *tokenService) CreatePersonalToken(ctx context.Context, req *api.PersonalTokenRequest) (*api.CreateTokenResponse, error) {
	s.naming.Lock()
	defer s.naming.Unlock()
	state, _, err := s.issuer()
	if err != nil {
		return nil, err
	}
	who, held, usual := caller(ctx), s.validKeys(state, req.GetName()), keys.User
	if who.Name == req.GetName() && isPerson(who.Role) {
		usual = who.Role
	} else if len(held) > 0 && isPerson(keys.Role(held[len(held)-1].Role)) {
		usual = keys.Role(held[len(held)-1].Role)
	}
	person := keys.Identity{Role: cmp.Or(keys.Role(req.GetTerms().GetRole()), usual), Name: req.GetName()}
	if err := person.Check(); err != nil {
		return nil, invalid(err)
	}
	machine := lists.Find(held, func(k *api.KeyRecord) bool { return !isPerson(keys.Role(k.Role)) })
	// A user whose key has no record may have been evicted during this call.
	unknown := len(held) == 0 && (!s.replica.FSM().Restored() || s.cfg.Keys.Revoked(keys.NameSerial(who.Name)))
	switch {
	case !isPerson(person.Role):
		return nil, status.Errorf(codes.InvalidArgument, "--name is for people, not for a %s: leave it out, or give --role user or admin", person.Role)
	case who.Role == keys.User && person != who:
		return nil, status.Errorf(codes.PermissionDenied, "%v may not make a token for %v: ask an admin, or make your own with `coordinator token create --name %s`", who, person, who.Name)
	case who.Role == keys.User && unknown:
		return nil, status.Errorf(codes.PermissionDenied, "the cluster has no record of the key of %v: ask an admin to run `coordinator token create --name %s`", who, who.Name)
	case person.Name == authorityName || s.isMember(person.Name):
		return nil, status.Errorf(codes.AlreadyExists, "the name %s belongs to the cluster or one of its coordinators: choose another one", person.Name)
	case machine != nil:
		return nil, status.Errorf(codes.AlreadyExists, "a %s has the name %s: choose another one, or free it with `coordinator cluster evict %[2]s`", machine.Role, person.Name)
	}
	return s.create(ctx, person.Role, req.GetTerms(), person.Name)
}

// Evict checks all names before it revokes a key.
func (s *tokenService) Evict(ctx context.Context, req *api.EvictRequest) (*api.TokenList, error) {
	s.naming.Lock()
	defer s.naming.Unlock()
	state, _, err := s.issuer()
	if err != nil {
		return nil, err
	}
	known := s.replica.FSM().Owners()
	for _, k := range state.Keys {
		known[k.Name] = true
	}
	for _, t := range state.Tokens {
		known[t.Name] = t.Name != ""
	}
	for _, name := range req.GetNames() {
		mayHaveKey := s.replica.FSM().Restored() && keys.Identity{Role: keys.User, Name: name}.Check() == nil
		switch {
		case s.isMember(name):
			return nil, status.Errorf(codes.FailedPrecondition, "coordinator %s is a member: remove it first with `coordinator cluster remove %[1]s`", name)
		case name == authorityName || !known[name] && !mayHaveKey:
			return nil, status.Errorf(codes.NotFound, "there is no key %.32q: `coordinator token list` shows the names, and `coordinator keys revoke` revokes a hand-made key that it lacks", name)
		}
	}
	if err := s.evict(ctx, req.GetNames()...); err != nil {
		return nil, err
	}
	return s.ListTokens(ctx, nil)
}

// evict revokes the personal tokens of some names, and all their keys, with or without a record.
// The caller holds naming.
func (s *tokenService) evict(ctx context.Context, names ...string) error {
	state := s.replica.FSM().Tokens()
	var serials [][]byte
	for _, name := range names {
		serials = append(serials, keys.NameSerial(name))
		serials = append(serials, lists.Map(s.validKeys(state, name), (*api.KeyRecord).GetSerial)...)
	}
	return s.end(ctx, names, serials)
}

// endDerived revokes the personal tokens that the holders of some keys could have made, and the keys
// that these have admitted. Otherwise the thief of a hand-made key would outlast `keys revoke`. The
// caller holds naming.
func (s *tokenService) endDerived(ctx context.Context, revoked [][]byte) error {
	state, _, err := s.issuer()
	if err != nil {
		return nil // a cluster without tokens has derived nothing
	}
	var names []string
	for _, k := range state.Keys {
		if !s.cfg.Keys.Revoked(k.Serial) && slices.ContainsFunc(revoked, func(serial []byte) bool { return bytes.Equal(serial, k.Serial) }) {
			names = append(names, k.Name)
		}
	}
	var serials [][]byte
	for _, name := range names {
		for _, k := range s.validKeys(state, name) {
			if t, _ := control.Token(state, k.Token); t.GetName() != "" {
				serials = append(serials, k.Serial)
			}
		}
	}
	return s.end(ctx, names, serials)
}

// end revokes the personal tokens of some names, and then some keys.
func (s *tokenService) end(ctx context.Context, names []string, serials [][]byte) error {
	state, issuer, err := s.issuer()
	if err != nil {
		return err
	}
	theirs := lists.Where(openTokens(state), func(t *api.TokenRecord) bool { return slices.Contains(names, t.Name) })
	if err := s.revokeTokens(ctx, theirs); err != nil || len(serials) == 0 {
		return err
	}
	list, err := issuer.Revocation(serials...)
	if err == nil {
		err = s.revoke(ctx, list)
	}
	if err != nil {
		return err
	}
	return s.cfg.Keys.Revoke(list) // the answer must not wait for tendKeys
}
