package control

import (
	"slices"
	"testing"

	"convoy/api"
)

// TestTheLogDecidesAboutUses applies uses that a leader has checked against an older state.
func TestTheLogDecidesAboutUses(t *testing.T) {
	c := New(func(Change) {}, nil)
	twice, open := &api.TokenRecord{Id: "twice", Uses: 2}, &api.TokenRecord{Id: "open"}
	use := func(token *api.TokenRecord, name string, before uint64) {
		key := &api.KeyRecord{Name: name, Serial: []byte(name), Token: token.Id}
		c.carryOut(&api.Entry{Body: &api.Entry_TokenUse{TokenUse: &api.TokenUse{Token: token, Key: key, KeysBefore: before}}})
	}
	enable := func(issuer string) {
		c.carryOut(&api.Entry{Body: &api.Entry_TokensEnable{TokensEnable: &api.TokensEnable{Issuer: []byte(issuer), Keys: []*api.KeyRecord{{Name: "offline", Serial: []byte{1}}}}}})
	}
	expect := func(want ...string) {
		t.Helper()
		var names []string
		for _, k := range c.Tokens().GetKeys() {
			names = append(names, k.Name)
		}
		if !slices.Equal(names, want) {
			t.Errorf("keys %v, want %v", names, want)
		}
	}
	use(open, "too early", 0)
	expect()
	enable("first")
	before := c.Tokens()
	use(twice, "a", 1)
	use(twice, "named without knowing of a", 1)
	use(twice, "b", 2)
	use(twice, "one too many", 3)
	c.putToken(&api.TokenRecord{Id: "open", Revoked: true})
	use(open, "revoked", 3)
	enable("first")
	expect("offline", "a", "b")
	if len(before.Keys) != 1 || len(before.Tokens) != 0 {
		t.Errorf("a state that a caller holds has changed: %v", before)
	}
	enable("second")
	expect("offline")
}
