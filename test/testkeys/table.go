package testkeys

import (
	"crypto/x509"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"convoy/keys"
)

// Table tries every kind of key at a port that only the roles may use. try opens the port with
// own, a coordinator's key named own, and reports whether it admits key. That is named guest, or
// nil. It trusts own, so a refusal is the port's.
func Table(t *testing.T, roles []keys.Role, try func(t *testing.T, own, key *keys.Ring) bool) {
	row := func(name string, want bool, guest func(a *Authority, own *keys.Ring) *keys.Ring) {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			a := New(t)
			own := a.Key(keys.Coordinator, "own")
			if got := try(t, own, guest(a, own)); got != want {
				t.Errorf("admitted: %v, want %v", got, want)
			}
		})
	}
	for _, role := range keys.Roles() {
		row(string(role), slices.Contains(roles, role), func(a *Authority, _ *keys.Ring) *keys.Ring { return a.Key(role, "guest") })
	}
	role := roles[0]
	row("no key", false, func(*Authority, *keys.Ring) *keys.Ring { return nil })
	row("expired", false, func(a *Authority, _ *keys.Ring) *keys.Ring { return a.KeyFor(role, "guest", -time.Hour) })
	row("revoked", false, func(a *Authority, own *keys.Ring) *keys.Ring {
		key := a.Key(role, "guest")
		a.must(own.Revoke(a.Revoked("guest")...))
		return key
	})
	row("another authority", false, func(a *Authority, _ *keys.Ring) *keys.Ring {
		other := New(a.t)
		other.Key(role, "guest")
		a.Key(role, "guest")
		a.must(os.Rename(filepath.Join(other.Dir, "guest", "key.pem"), filepath.Join(a.Dir, "guest", "key.pem")))
		return a.Key(role, "guest")
	})
	row("renewed", true, func(a *Authority, own *keys.Ring) *keys.Ring {
		key := a.Key(role, "guest")
		pair, err := key.Config().GetCertificate(nil)
		a.must(err)
		renewal, err := own.Renewal([]*x509.Certificate{pair.Leaf})
		a.must(err)
		a.must(key.Install(renewal))
		return key
	})
}
