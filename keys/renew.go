package keys

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"path/filepath"
	"time"
)

// due reports whether a tenth of a certificate's lifetime has passed. So a key that is in use can
// always rest for most of its lifetime.
func due(c *x509.Certificate) bool { return time.Until(c.NotAfter) < lifetime(c)/10*9 }

// Due reports whether this key should be renewed.
func (r *Ring) Due() bool { return due(r.own.Load().Leaf) }

// Renewal returns a newer chain for the holder of a valid one. Only coordinators can make it.
func (r *Ring) Renewal(chain []*x509.Certificate) ([][]byte, error) {
	if _, err := r.Check(chain, Roles()...); err != nil {
		return nil, err
	}
	return r.renew(original(chain))
}

func (r *Ring) renew(first *x509.Certificate) ([][]byte, error) {
	if r.renewer == nil {
		return nil, errors.New("only a coordinator can renew a key")
	}
	der, err := x509.CreateCertificate(rand.Reader, template(identityOf(first), lifetime(first)), r.renewer.Leaf, first.PublicKey, r.renewer.PrivateKey)
	return [][]byte{der, r.renewer.Leaf.Raw, first.Raw}, err
}

// ErrNotSaved means that a renewal is in use, but that the key's folder could not be written.
var ErrNotSaved = errors.New("the renewed key is not saved, so it lasts only as long as this process")

// Install uses a Renewal of this key for new connections, and saves it.
func (r *Ring) Install(renewal [][]byte) error {
	chain, err := parseChain(renewal)
	if err != nil {
		return err
	}
	if _, err := r.Check(chain, r.Self().Role); err != nil {
		return err
	}
	own := r.own.Load()
	if !bytes.Equal(chain[0].RawSubjectPublicKeyInfo, own.Leaf.RawSubjectPublicKeyInfo) {
		return errors.New("the renewal is for another key")
	}
	own = &tls.Certificate{Certificate: renewal, PrivateKey: own.PrivateKey, Leaf: chain[0]}
	if r.own.Store(own); r.dir == "" {
		return nil
	}
	if err := writePair(filepath.Join(r.dir, keyFile), own); err != nil {
		return errors.Join(ErrNotSaved, err)
	}
	return nil
}

// Refresh takes a new key of the same holder and new revocations from the folder, and saves
// those that it lacks. A coordinator also renews its own certificate, even if that has expired.
func (r *Ring) Refresh() error {
	if r.dir == "" {
		return nil
	}
	failed := r.LoadRevocations(r.dir)
	if saved, _ := read(filepath.Join(r.dir, RevokedFile)); failed == nil && !bytes.Equal(saved, encode(listBlock, r.Revocations()...)) {
		_ = r.SaveRevocations(r.dir) // for the next start, unless the folder is read-only
	}
	found, err := readPair(filepath.Join(r.dir, keyFile))
	if err == nil && r.prefers(found) {
		r.own.Store(found)
	}
	if r.renewer != nil && r.Due() {
		err = errors.Join(err, r.renewOwn())
	}
	return errors.Join(failed, err)
}

func (r *Ring) prefers(found *tls.Certificate) bool {
	own := r.own.Load().Leaf
	newer := found.Leaf.NotAfter.After(own.NotAfter) || !bytes.Equal(found.Leaf.RawSubjectPublicKeyInfo, own.RawSubjectPublicKeyInfo)
	return newer && identityOf(found.Leaf) == r.Self() && r.checkPair(found, r.Self().Role) == nil
}

func (r *Ring) renewOwn() error {
	chain, err := parseChain(r.own.Load().Certificate)
	if err != nil {
		return err
	}
	renewal, err := r.renew(original(chain))
	if err != nil {
		return err
	}
	return r.Install(renewal)
}
