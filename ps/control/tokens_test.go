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
		c.applyEntry(&api.Entry{Body: &api.Entry_TokenUse{TokenUse: &api.TokenUse{Token: token, Key: key, KeysBefore: before}}})
	}
	enable := func(issuer string) {
		c.applyEntry(&api.Entry{Body: &api.Entry_TokensEnable{TokensEnable: &api.TokensEnable{Issuer: []byte(issuer), Keys: []*api.KeyRecord{{Name: "offline", Serial: []byte{1}}}}}})
	}
	expect := func(want ...string) {
		t.Helper()
		var names []string
		for _, k := range c.JoinTokenState().GetKeys() {
			names = append(names, k.Name)
		}
		if !slices.Equal(names, want) {
			t.Errorf("keys %v, want %v", names, want)
		}
	}
	use(open, "too early", 0)
	expect()
	enable("first")
	before := c.JoinTokenState()
	use(twice, "a", 1)
	use(twice, "named without knowing of a", 1)
	use(twice, "b", 2)
	use(twice, "one too many", 3)
	c.addOrRevokeJoinToken(&api.TokenRecord{Id: "open", Revoked: true})
	use(open, "revoked", 3)
	enable("first")
	expect("offline", "a", "b")
	if len(before.Keys) != 1 || len(before.Tokens) != 0 {
		t.Errorf("a state that a caller holds has changed: %v", before)
	}
	enable("second")
	expect("offline")
}

// The leader chose the name before a job of its last holder was committed.
func TestANewcomerGetsNoOwnersName(t *testing.T) {
	c := New(func(Change) {}, nil)
	c.enableJoinTokens(&api.TokensEnable{Issuer: []byte("issuer")})
	c.submitJob(&api.JobSubmit{Job: "job", RequestId: "request", Owner: "ada"}, nil, 0)
	c.sweeps.put(&api.SweepRecord{Sweep: "sweep", Owner: "bob"})
	for _, name := range []string{"ada", "bob", "eve"} {
		use := &api.TokenUse{Token: &api.TokenRecord{Id: "shared"}, Key: &api.KeyRecord{Name: name}, UnlessOwner: true}
		c.redeemJoinToken(use)
	}
	c.redeemJoinToken(&api.TokenUse{Token: &api.TokenRecord{Id: "personal"}, Key: &api.KeyRecord{Name: "ada"}, KeysBefore: 1})
	if got := c.JoinTokenState().Keys; len(got) != 2 || got[0].Name != "eve" || got[1].Name != "ada" {
		t.Errorf("keys %v, want those of eve and then ada", got)
	}
}

func TestRestoredRecordsBelongToTheirAuthority(t *testing.T) {
	for pin, want := range map[string][2]int{"old": {1, 2}, "new": {0, 1}} {
		c := New(func(Change) {}, nil)
		c.state.Tokens = &api.TokenState{Pin: []byte("old"), Tokens: []*api.TokenRecord{{Id: "t"}}, Keys: []*api.KeyRecord{{Name: "ada"}, {Name: "b", Former: true}}}
		c.enableJoinTokens(&api.TokensEnable{Issuer: []byte("issuer"), Pin: []byte(pin)})
		if got := c.JoinTokenState(); [2]int{len(got.Tokens), len(got.Keys)} != want {
			t.Errorf("with the %s authority: %v, want %v tokens and keys", pin, got, want)
		}
	}
}
