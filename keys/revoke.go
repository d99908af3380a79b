package keys

import (
	"bytes"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"path/filepath"
	"slices"
	"sync"
	"time"
)

// Revoke adds lists of revoked keys, and ends the connections of those keys. A list is
// accepted from any sender if the authority has signed it. Lists accumulate, so an old one
// never brings a key back.
func (r *Ring) Revoke(lists ...[]byte) (err error) {
	var ended []*watch
	r.mu.Lock()
	for _, der := range lists {
		if err = r.addList(der); err != nil {
			break
		}
	}
	for w := range r.watches {
		if r.lapsed(w.original) {
			ended = append(ended, w)
			delete(r.watches, w)
		}
	}
	r.mu.Unlock()
	for _, w := range ended {
		w.end()
	}
	return err
}

func (r *Ring) addList(der []byte) error {
	i, known := slices.BinarySearchFunc(r.lists, der, bytes.Compare)
	if known {
		return nil
	}
	list, err := r.parseList(der)
	if err != nil {
		return err
	}
	r.lists = slices.Insert(r.lists, i, der)
	for _, e := range list.RevokedCertificateEntries {
		if known, has := r.revoked[e.SerialNumber.String()]; !has || dateOf(list).After(known) {
			r.revoked[e.SerialNumber.String()] = dateOf(list)
		}
	}
	return nil
}

// CheckRevocation returns the error that Revoke would.
func (r *Ring) CheckRevocation(list []byte) error {
	_, err := r.Listed(list)
	return err
}

func (r *Ring) parseList(der []byte) (*x509.RevocationList, error) {
	list, err := x509.ParseRevocationList(der)
	if err != nil || list.CheckSignatureFrom(r.root) != nil {
		return nil, errors.New("a list of revoked keys is not from this cluster's authority")
	}
	return list, nil
}

// Revocations returns all lists of revoked keys, in an order that depends only on them.
func (r *Ring) Revocations() [][]byte {
	r.mu.Lock()
	defer r.mu.Unlock()
	return slices.Clone(r.lists)
}

// SaveRevocations writes the revocation lists into a folder.
func (r *Ring) SaveRevocations(dir string) error {
	return write(filepath.Join(dir, RevokedFile), encode(listBlock, r.Revocations()...))
}

// LoadRevocations adds the revocation lists in a folder, if any.
func (r *Ring) LoadRevocations(dir string) error {
	path := filepath.Join(dir, RevokedFile)
	text, err := read(path)
	if errors.Is(err, fs.ErrNotExist) {
		return nil
	} else if err != nil {
		return err
	}
	lists, err := decode(text)
	if err == nil {
		err = r.Revoke(lists...)
	}
	if err != nil {
		return fmt.Errorf("%s: %w", path, err)
	}
	return nil
}

// Revoked reports whether the key with a big-endian serial number is revoked.
func (r *Ring) Revoked(serial []byte) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	_, has := r.revoked[new(big.Int).SetBytes(serial).String()]
	return has
}

// Listed returns the serial numbers in a list for Revoke, or the error that Revoke would.
func (r *Ring) Listed(der []byte) (serials [][]byte, err error) {
	list, err := r.parseList(der)
	if err != nil {
		return nil, err
	}
	for _, e := range list.RevokedCertificateEntries {
		serials = append(serials, e.SerialNumber.Bytes())
	}
	return serials, nil
}

// refuses reports whether an original is revoked, by its serial number or by its name.
func (r *Ring) refuses(original *x509.Certificate) bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.lapsed(original)
}

// lapsed is refuses for a caller that holds the lock.
func (r *Ring) lapsed(original *x509.Certificate) bool {
	_, listed := r.revoked[original.SerialNumber.String()]
	return listed || !made(original).After(r.evicted(identityOf(original).Name))
}

type watch struct {
	original *x509.Certificate
	end      func()
}

// Watch calls end once when a chain that Check accepted is revoked or expires, unless stop is
// called first. end must not block.
func (r *Ring) Watch(chain []*x509.Certificate, end func()) (stop func()) {
	return r.watchUntil(chain, chain[0].NotAfter, end)
}

func (r *Ring) watchUntil(chain []*x509.Certificate, limit time.Time, end func()) (stop func()) {
	w := &watch{original(chain), sync.OnceFunc(end)}
	r.mu.Lock()
	defer r.mu.Unlock()
	left := min(time.Until(limit), time.Until(chain[0].NotAfter))
	if r.lapsed(w.original) { // since Check
		left = 0
	}
	timer := time.AfterFunc(left, w.end)
	r.watches[w] = true
	return func() {
		timer.Stop()
		r.mu.Lock()
		defer r.mu.Unlock()
		delete(r.watches, w)
	}
}
