package keys

import (
	"bytes"
	"crypto/tls"
	"path/filepath"
	"time"
)

// SavedExpires is when the key in the folder ends, which the next start depends on. It is before
// Expires if renewals cannot be saved.
func (r *Ring) SavedExpires() time.Time {
	if r.dir != "" {
		if saved, err := readKey(r.dir); err == nil {
			return saved.Leaf.NotAfter
		}
	}
	return r.Expires()
}

// readKey returns the key in a folder, with the spare certificate if the other has expired.
func readKey(dir string) (*tls.Certificate, error) {
	pair, err := readPair(filepath.Join(dir, keyFile))
	if err == nil && time.Now().After(pair.Leaf.NotAfter) {
		return longest(dir, pair), nil
	}
	return pair, err
}

// longest returns the folder's spare certificate of a key if that outlasts pair, or else pair.
func longest(dir string, pair *tls.Certificate) *tls.Certificate {
	spare, err := readPair(filepath.Join(dir, spareFile))
	if err == nil && sameKey(spare.Leaf, pair.Leaf) && spare.Leaf.NotAfter.After(pair.Leaf.NotAfter) {
		return spare
	}
	return pair
}

// save never shortens the life of the saved key. An early certificate is replaced by one that ends
// sooner, but the clock may be wrong now and not then. So it is kept as the spare.
func (r *Ring) save(pair *tls.Certificate) error {
	path := filepath.Join(r.dir, keyFile)
	if old, err := readPair(path); err == nil && sameKey(old.Leaf, pair.Leaf) && old.Leaf.NotAfter.After(pair.Leaf.NotAfter) {
		if err := writeRenewed(filepath.Join(r.dir, spareFile), longest(r.dir, old)); err != nil {
			return err
		}
	}
	return writeRenewed(path, pair)
}

// refreshPair gives the better key of process and folder to the other.
func (r *Ring) refreshPair() error {
	found, err := readKey(r.dir)
	if err != nil {
		return err
	}
	switch own := r.own.Load(); {
	case !sameKey(found.Leaf, own.Leaf) || better(found.Leaf, own.Leaf):
		if identityOf(found.Leaf) == r.Self() && r.checkPair(found, r.Self().Role) == nil {
			r.own.Store(found)
		}
	case better(own.Leaf, found.Leaf):
		_ = r.save(own) // Install has reported a folder that is read-only
	}
	return nil
}

func (r *Ring) refreshRevocations(dir string) error {
	err := r.LoadRevocations(dir)
	if saved, _ := read(filepath.Join(dir, RevokedFile)); err == nil && !bytes.Equal(saved, encode(listBlock, r.Revocations()...)) {
		_ = r.SaveRevocations(dir) // for the next start, unless the folder is read-only
	}
	return err
}
