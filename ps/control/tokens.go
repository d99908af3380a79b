package control

import (
	"bytes"
	"slices"

	"convoy/api"
	"convoy/internal/lists"
)

// JoinTokenState returns the state with which the cluster admits new machines and
// users: its certificate authority, its join tokens, and the TLS keys that it
// has issued. It returns nil if join tokens are not enabled. The value is
// immutable, so callers may keep it.
func (c *FSM) JoinTokenState() *api.TokenState {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Tokens
}

// RestoredFromBackup reports whether the cluster was restored from a backup. Such a
// cluster has no records of the TLS keys that were issued after the backup was
// made.
func (c *FSM) RestoredFromBackup() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.Restored
}

// TokenRecordsLostInRestore reports whether the cluster was restored from a backup that
// did not include the records of join tokens and issued TLS keys.
func (c *FSM) TokenRecordsLostInRestore() bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.state.TokenRecordsLost
}

// JobOwnerNames returns the set of the user names that own at least one job or
// hyperparameter sweep.
func (c *FSM) JobOwnerNames() map[string]bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.jobOwnerNamesLocked()
}

func (c *FSM) jobOwnerNamesLocked() map[string]bool {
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

// FindJoinToken returns the record of the join token with the given ID, or nil if there
// is none. useCount is the number of TLS keys that have been issued with that
// token.
func FindJoinToken(s *api.TokenState, tokenID string) (record *api.TokenRecord, useCount uint32) {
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

// FindIssuedKey returns the record of the issued TLS key whose certificate has the given
// serial number, or nil if there is none.
func FindIssuedKey(s *api.TokenState, certSerial []byte) *api.KeyRecord {
	return lists.Find(s.GetKeys(), func(k *api.KeyRecord) bool { return bytes.Equal(k.Serial, certSerial) })
}

// enableJoinTokens applies a TokensEnable entry, which installs the cluster's
// certificate authority and records the TLS keys that it issued offline. If the
// authority changes, the method drops the old authority's join tokens and keys,
// which no process accepts any more. It keeps only the key records that say
// which names belonged to coordinators before a restore from backup.
func (c *FSM) enableJoinTokens(e *api.TokensEnable) {
	current := c.state.Tokens
	next := &api.TokenState{Issuer: e.Issuer, Keys: lists.Where(current.GetKeys(), (*api.KeyRecord).GetFormer)}
	if restored := len(current.GetPin()) > 0 && bytes.Equal(current.Pin, e.Pin); restored || bytes.Equal(current.GetIssuer(), e.Issuer) {
		next.Tokens, next.Keys = current.GetTokens(), slices.Clone(current.GetKeys())
	}
	for _, k := range e.Keys {
		if FindIssuedKey(next, k.Serial) == nil {
			next.Keys = append(next.Keys, k)
		}
	}
	c.state.Tokens = next
}

// addOrRevokeJoinToken records a new join token, or revokes a known one. A revocation is
// permanent: a later entry cannot make the token valid again.
func (c *FSM) addOrRevokeJoinToken(t *api.TokenRecord) {
	current := c.state.Tokens
	known, _ := FindJoinToken(current, t.GetId())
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

// redeemJoinToken applies a TokenUse entry, which records a TLS key that was issued
// for a join token. It first records the token itself, in case the token was
// created offline. It adds no key if the token is revoked or used up, if
// another key was added since the leader chose the key's name, or if the entry
// forbids a name that owns a job or sweep and the name does.
func (c *FSM) redeemJoinToken(u *api.TokenUse) {
	c.addOrRevokeJoinToken(u.Token)
	current := c.state.Tokens
	t, used := FindJoinToken(current, u.Token.GetId())
	usedUp := t.GetUses() > 0 && used >= t.GetUses()
	tokenValid := t != nil && !t.Revoked && !usedUp
	if !tokenValid || u.Key == nil || u.KeysBefore != uint64(len(current.Keys)) {
		return
	}
	if u.UnlessOwner && c.jobOwnerNamesLocked()[u.Key.Name] {
		return
	}
	c.state.Tokens = &api.TokenState{Issuer: current.Issuer, Tokens: current.Tokens, Keys: append(slices.Clip(current.Keys), u.Key)}
}
