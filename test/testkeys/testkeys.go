// Package testkeys makes an authority and its keys for a test.
package testkeys

import (
	"errors"
	"io/fs"
	"testing"
	"time"

	"convoy/keys"
)

// Authority is an authority in a temporary folder.
type Authority struct {
	*keys.Authority
	Dir string
	t   testing.TB
}

// New returns an authority without keys.
func New(t testing.TB) *Authority {
	a := &Authority{Dir: t.TempDir(), t: t}
	var err error
	a.Authority, err = keys.Init(a.Dir)
	a.must(err)
	return a
}

// Key opens a key, which it first makes if there is none. A nil authority returns nil.
func (a *Authority) Key(role keys.Role, name string) *keys.Ring {
	if a == nil {
		return nil
	}
	return a.KeyFor(role, name, keys.DefaultLifetime)
}

// KeyFor is Key with another lifetime. With a negative one, the key has expired.
func (a *Authority) KeyFor(role keys.Role, name string, valid time.Duration) *keys.Ring {
	dir, err := a.Add(keys.Identity{Role: role, Name: name}, valid)
	if !errors.Is(err, fs.ErrExist) {
		a.must(err)
	}
	ring, err := keys.Open(dir)
	a.must(err)
	return ring
}

// Revoked revokes a name, and returns the lists for Ring.Revoke.
func (a *Authority) Revoked(name string) [][]byte {
	a.must(a.Revoke(name))
	ring, err := a.Ring()
	a.must(err)
	return ring.Revocations()
}

func (a *Authority) must(err error) {
	a.t.Helper()
	if err != nil {
		a.t.Fatal(err)
	}
}
