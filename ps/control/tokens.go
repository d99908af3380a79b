package control

import (
	"bytes"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
)

// Tokens returns what the cluster needs to admit newcomers, or nil if it takes no tokens. Each
// change replaces the whole value, so callers may keep it.
func (c *FSM) Tokens() *api.TokenState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Tokens
}

// Restored reports whether the cluster began with a backup. It then lacks the records of later keys.
func (c *FSM) Restored() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Restored
}

// TokenRecordsLost reports whether the cluster was restored from a backup that left out the
// records of tokens and keys.
func (c *FSM) TokenRecordsLost() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.TokenRecordsLost
}

// Owners returns the names that own a job or a sweep.
func (c *FSM) Owners() map[string]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ownerNames()
}

func (c *FSM) ownerNames() map[string]bool {
	names := map[string]bool{}
	for _, j := range c.jobs.all {
		names[j.Submit.Owner] = true
	}
	for _, s := range c.sweeps.all {
		names[s.Owner] = true
	}
	delete(names, "")
	return names
}

// Token returns the record of a token, or nil, and the number of keys that it has admitted.
func Token(s *api.TokenState, tokenID string) (record *api.TokenRecord, useCount uint32) {
	if i := slices.IndexFunc(s.GetTokens(), func(t *api.TokenRecord) bool { return t.Id == tokenID }); i >= 0 {
		record = s.Tokens[i]
	}
	for _, k := range s.GetKeys() {
		if k.Token == tokenID {
			useCount++
		}
	}
	return record, useCount
}

// Key returns the record of the key with a serial number, or nil.
func Key(s *api.TokenState, serial []byte) *api.KeyRecord {
	return lists.Find(s.GetKeys(), func(k *api.KeyRecord) bool { return bytes.Equal(k.Serial, serial) })
}

// enableTokens forgets the tokens and keys of another authority, which no process accepts. It still
// knows which names were those of coordinators before a restore.
func (c *FSM) enableTokens(e *api.TokensEnable) {
	current := c.state.Tokens
	next := &api.TokenState{Issuer: e.Issuer, Keys: lists.Where(current.GetKeys(), (*api.KeyRecord).GetFormer)}
	if restored := len(current.GetPin()) > 0 && bytes.Equal(current.Pin, e.Pin); restored || bytes.Equal(current.GetIssuer(), e.Issuer) {
		next.Tokens, next.Keys = current.GetTokens(), slices.Clone(current.GetKeys())
	}
	for _, k := range e.Keys {
		if Key(next, k.Serial) == nil {
			next.Keys = append(next.Keys, k)
		}
	}
	c.state.Tokens = next
}

// putToken adds a token, or revokes it. Nothing brings a revoked token back.
func (c *FSM) putToken(t *api.TokenRecord) {
	current := c.state.Tokens
	known, _ := Token(current, t.GetId())
	isDuplicate := known != nil && !t.GetRevoked()
	if current == nil || t == nil || isDuplicate {
		return
	}
	next := &api.TokenState{Issuer: current.Issuer, Tokens: slices.Clone(current.Tokens), Keys: current.Keys}
	if known == nil {
		next.Tokens = append(next.Tokens, t)
	} else {
		next.Tokens[slices.Index(next.Tokens, known)] = t
	}
	c.state.Tokens = next
}

// useToken also records a token that was made offline.
func (c *FSM) useToken(u *api.TokenUse) {
	c.putToken(u.Token)
	current := c.state.Tokens
	t, used := Token(current, u.Token.GetId())
	usedUp := t.GetUses() > 0 && used >= t.GetUses()
	tokenValid := t != nil && !t.Revoked && !usedUp
	if !tokenValid || u.Key == nil || u.KeysBefore != uint64(len(current.Keys)) {
		return
	}
	if u.UnlessOwner && c.ownerNames()[u.Key.Name] {
		return
	}
	c.state.Tokens = &api.TokenState{Issuer: current.Issuer, Tokens: current.Tokens, Keys: append(slices.Clip(current.Keys), u.Key)}
}
