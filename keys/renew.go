package keys

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"
)

// early reports whether a certificate begins in the future. Either its signer's clock was ahead,
// or this machine's is behind.
func early(c *x509.Certificate) bool { return time.Now().Before(c.NotBefore) }

// due reports whether a tenth of a certificate's lifetime has passed. So a key that is in use can
// always rest for most of its lifetime. An early one is due too, since other programs refuse it.
func due(c *x509.Certificate) bool { return early(c) || time.Until(c.NotAfter) < lifetime(c)/10*9 }

// better reports whether a should replace b, another certificate of the same key.
func better(a, b *x509.Certificate) bool {
	if early(a) == early(b) {
		return a.NotAfter.After(b.NotAfter)
	}
	return early(b) && time.Now().Before(a.NotAfter) || early(a) && time.Now().After(b.NotAfter)
}

func sameKey(a, b *x509.Certificate) bool {
	return bytes.Equal(a.RawSubjectPublicKeyInfo, b.RawSubjectPublicKeyInfo)
}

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

// Install uses a Renewal of this key for new connections, and saves it. It refuses one that begins
// in the future, and ignores one that is worse than the present certificate.
func (r *Ring) Install(renewal [][]byte) error {
	chain, err := parseChain(renewal)
	if err != nil {
		return err
	}
	if _, err := r.Check(chain, r.Self().Role); err != nil {
		return err
	}
	own, leaf := r.own.Load(), chain[0]
	switch {
	case !sameKey(leaf, own.Leaf):
		return errors.New("the renewal is for another key")
	case early(leaf):
		return fmt.Errorf("the key is not renewed, because a coordinator's date is %s: set its clock, or this machine's",
			leaf.NotBefore.Add(backdate).Format(time.DateOnly))
	case better(own.Leaf, leaf):
		return nil
	}
	own = &tls.Certificate{Certificate: renewal, PrivateKey: own.PrivateKey, Leaf: leaf}
	if r.own.Store(own); r.dir == "" {
		return nil
	}
	if err := r.save(own); err != nil {
		return errors.Join(ErrNotSaved, err)
	}
	return nil
}

// Refresh loads a new key of the same holder and new revocations from the folder, and saves any
// that the folder lacks. A coordinator also renews its own certificate, even if that has expired.
func (r *Ring) Refresh() error {
	if r.IsLocal() {
		return r.refreshRevocations(r.accountDir)
	} else if r.dir == "" {
		return nil
	}
	err := errors.Join(r.refreshRevocations(r.dir), r.refreshPair())
	if r.renewer != nil && r.Due() {
		err = errors.Join(err, r.renewOwn())
	}
	return err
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
