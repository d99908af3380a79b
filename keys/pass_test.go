package keys

import (
	"testing"
	"testing/synctest"
	"time"
)

func (r *Ring) pass(valid time.Duration, watchOnly bool) string {
	text, _, err := r.SignPass(valid, watchOnly)
	return must(text, err)
}

func TestPassEndsWithItsTimeOrItsKey(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := must(Init(t.TempDir()))
		c, ada := a.key(Coordinator, "a"), a.key(User, "ada")
		ended := make(chan time.Time, 1)
		lasts := func(text string, want time.Duration, why string, meanwhile func()) {
			t.Helper()
			t.Logf("%d characters", len(text))
			begun := time.Now()
			defer c.WatchPass(must(c.CheckPass(text)), func() { ended <- time.Now() })()
			meanwhile()
			if got := (<-ended).Sub(begun); got != want {
				t.Errorf("the pass lasted %v, want %v", got, want)
			}
			_, err := c.CheckPass(text)
			expect(t, "after its end", err, why)
		}
		renew := func() { expect(t, "renew", ada.Install(must(c.Renewal(ada.chain()))), "") }
		lasts(ada.pass(time.Hour, false), time.Hour, "link expired", func() {})
		lasts(ada.pass(2*DefaultLifetime, false), DefaultLifetime-time.Hour, "link expired", renew)
		lasts(ada.pass(time.Minute, false), time.Minute, "link expired", func() {}) // outlasts the original
		lasts(ada.pass(time.Minute, false), 0, "revoked", func() {
			expect(t, "revoke", a.Revoke("ada"), "")
			expect(t, "learn of it", c.LoadRevocations(a.dir), "")
		})
	})
}

func TestPassNeedsTheKeyOfItsCertificate(t *testing.T) {
	a := must(Init(t.TempDir()))
	c, root := a.key(Coordinator, "a"), a.key(Admin, "root")
	borrowed := *root.own.Load()
	borrowed.PrivateKey = a.key(User, "ada").own.Load().PrivateKey
	for want, signer := range map[string]*Ring{
		"incomplete":        newRing("", c.root, &borrowed),
		"another authority": newRing("", c.root, must(newPair(template(root.Self(), time.Hour), nil))),
		"coordinator a":     c,
		"":                  root,
	} {
		_, err := c.CheckPass(signer.pass(time.Hour, false))
		expect(t, "check", err, want)
	}
}

// FuzzPass checks any text, and a good pass with any change.
func FuzzPass(f *testing.F) {
	a := must(Init(f.TempDir()))
	c, good := a.key(Coordinator, "a"), a.key(User, "ada").pass(DefaultLifetime, true)
	want := must(c.CheckPass(good))
	f.Add(good, uint(2*scalarBytes), []byte{passFull ^ passWatchOnly})
	f.Add(good[:100], uint(2*scalarBytes+4), []byte{1})
	f.Add("", uint(200), []byte{255, 1})
	f.Fuzz(func(t *testing.T, text string, at uint, flips []byte) {
		raw := must(passEncoding.DecodeString(good))
		for i, bits := range flips {
			raw[(at+uint(i))%uint(len(raw))] ^= bits
		}
		for _, text := range []string{text, passEncoding.EncodeToString(raw)} {
			if p, err := c.CheckPass(text); err == nil && (p.Identity != want.Identity || !p.WatchOnly || !p.Expires.Equal(want.Expires)) {
				t.Errorf("%q is accepted as %+v", text, p)
			}
		}
	})
}
