package keys

import (
	"cmp"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"errors"
	"fmt"
	"io/fs"
	"math/big"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"
)

const (
	// DefaultLifetime is how long a certificate is valid, and each of its renewals.
	DefaultLifetime = 365 * 24 * time.Hour
	// AuthorityLifetime is how long an authority is valid, and so the limit for all its keys.
	AuthorityLifetime = 30 * DefaultLifetime
)

// ownName is the name under which the authority itself calls a cluster.
const ownName = "authority"

// Authority is a certificate authority. It issues and revokes the keys of one cluster.
type Authority struct {
	Issuer
	dir string
}

// Init creates an authority in a folder. If that has one, the error is fs.ErrExist.
func Init(dir string) (*Authority, error) {
	for _, name := range []string{authorityFile, keyFile} {
		if _, err := os.Lstat(filepath.Join(dir, name)); err == nil {
			return nil, fmt.Errorf("%s: %w: add keys to that authority, or name a new folder", filepath.Join(dir, name), fs.ErrExist)
		}
	}
	signer := func(name string, below int) *x509.Certificate {
		return &x509.Certificate{
			Subject:   pkix.Name{CommonName: name + " " + rand.Text()[:8]},
			NotBefore: time.Now().Add(-backdate), NotAfter: time.Now().Add(AuthorityLifetime),
			IsCA: true, BasicConstraintsValid: true, MaxPathLen: below, MaxPathLenZero: below == 0, KeyUsage: x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		}
	}
	root, err := newPair(signer("Convoy authority", 1), nil)
	if err != nil {
		return nil, err
	}
	renewer, err := newPair(signer("Convoy renewer", 0), root)
	if err == nil {
		err = os.MkdirAll(filepath.Join(dir, issuedFolder), 0o700)
	}
	if err == nil {
		err = writePair(filepath.Join(dir, renewerFile), renewer)
	}
	if err == nil { // last, so that an interrupted Init can be repeated
		err = writePair(filepath.Join(dir, authorityFile), root)
	}
	if errors.As(err, new(*fs.PathError)) {
		err = fmt.Errorf("%w: name a folder that this user may write", err)
	}
	if err != nil {
		return nil, fmt.Errorf("create an authority: %w", err)
	}
	return &Authority{Issuer{root, renewer}, dir}, nil
}

// OpenAuthority reads the folder that Init made.
func OpenAuthority(dir string) (*Authority, error) {
	a, err := readAuthority(dir)
	if err != nil {
		return nil, fmt.Errorf("read the authority: %w: name the folder of `coordinator keys init`", err)
	}
	return a, nil
}

func readAuthority(dir string) (*Authority, error) {
	root, err := readPair(filepath.Join(dir, authorityFile))
	renewer, failed := readPair(filepath.Join(dir, renewerFile))
	if err = cmp.Or(err, failed); err != nil {
		return nil, err
	}
	return &Authority{Issuer{root, renewer}, dir}, nil
}

// InitOrOpen opens the authority in a folder, and creates it first if there is none.
func InitOrOpen(dir string) (*Authority, error) {
	a, err := Init(dir)
	if errors.Is(err, fs.ErrExist) {
		return OpenAuthority(dir)
	}
	return a, err
}

// Provide makes a key in a folder outside of the authority's, unless that has one. It does not
// write the authority's folder, which may be read-only.
func (a *Authority) Provide(dir string, id Identity) error {
	if _, err := os.Stat(filepath.Join(dir, keyFile)); err == nil {
		return nil
	}
	pair, err := newPair(template(id, DefaultLifetime), a.root)
	if err = cmp.Or(id.Check(), err); err == nil {
		err = os.MkdirAll(dir, 0o700)
	}
	if err != nil {
		return err
	}
	return a.fill(dir, pair)
}

// Issued is a key that an authority has made.
type Issued struct {
	Identity
	Made    time.Time
	Expires time.Time // unless it is renewed
	Revoked bool
	serial  *big.Int
}

// Serial returns the serial number of the key's certificate, big-endian.
func (k Issued) Serial() []byte { return k.serial.Bytes() }

// List returns all keys by name.
func (a *Authority) List() ([]Issued, error) {
	ring, err := a.Ring()
	if err != nil {
		return nil, err
	}
	files, err := os.ReadDir(filepath.Join(a.dir, issuedFolder))
	if err != nil {
		return nil, err
	}
	var all []Issued
	for _, f := range files {
		if strings.HasPrefix(f.Name(), ".") {
			continue
		}
		c, err := readCertificate(filepath.Join(a.dir, issuedFolder, f.Name()))
		if err != nil {
			return nil, err
		}
		all = append(all, Issued{identityOf(c), c.NotBefore.Add(backdate), c.NotAfter, ring.Revoked(c.SerialNumber.Bytes()), c.SerialNumber})
	}
	slices.SortFunc(all, func(a, b Issued) int { return cmp.Or(cmp.Compare(a.Name, b.Name), a.Made.Compare(b.Made)) })
	return all, nil
}

// Add makes a key, and returns its folder within the authority's. If that exists, the error is
// fs.ErrExist.
func (a *Authority) Add(id Identity, valid time.Duration) (string, error) {
	dir := filepath.Join(a.dir, id.Name)
	if err := a.CheckNew(id); err != nil {
		return dir, err
	}
	pair, err := newPair(template(id, valid), a.root)
	if err != nil {
		return "", err
	}
	temp, err := os.MkdirTemp(a.dir, ".new-*")
	if err != nil {
		return "", err
	}
	if err = a.fill(temp, pair); err == nil { // the record comes first: every key must be revocable
		err = write(filepath.Join(a.dir, issuedFolder, pair.Leaf.SerialNumber.Text(16)+".crt"), encode(certificateBlock, pair.Leaf.Raw))
	}
	if err == nil {
		err = os.Rename(temp, dir)
	}
	return dir, errors.Join(err, os.RemoveAll(temp))
}

// CheckNew returns why Add would refuse a key. A name must mean one holder.
func (a *Authority) CheckNew(id Identity) error {
	if err := id.Check(); err != nil {
		return err
	}
	if id.Name == ownName {
		return fmt.Errorf("the name %s is reserved: choose another one", ownName)
	}
	dir := filepath.Join(a.dir, id.Name)
	if _, err := os.Lstat(dir); err == nil {
		return fmt.Errorf("%s: %w: choose another name, or remove that folder to make a second key", dir, fs.ErrExist)
	}
	all, err := a.List()
	for _, o := range all {
		switch {
		case o.Revoked || o.Identity == id:
		case o.Name == id.Name:
			return fmt.Errorf("%v has that name: choose another one, or revoke that key", o.Identity)
		case o.Collides(id):
			return fmt.Errorf("processes with the keys %s and %s could take each other's names: choose a name that begins differently", o.Name, id.Name)
		}
	}
	return err
}

// fill writes the files of a key's folder.
func (a *Authority) fill(dir string, pair *tls.Certificate) error {
	ring, err := a.Ring()
	if err != nil {
		return err
	}
	if identityOf(pair.Leaf).Role == Coordinator {
		err = writePair(filepath.Join(dir, renewerFile), a.renewer)
	}
	if err = errors.Join(err, write(filepath.Join(dir, rootFile), encode(certificateBlock, a.root.Leaf.Raw)), ring.SaveRevocations(dir)); err != nil {
		return err
	}
	return writePair(filepath.Join(dir, keyFile), pair) // last, because it makes the folder a key
}

// Revoke revokes all keys with the names in the authority's folder. A cluster refuses them once
// it has been given the Revocations of the authority's Ring. Revoking again changes nothing.
func (a *Authority) Revoke(names ...string) error {
	all, err := a.List()
	if err != nil {
		return err
	}
	for _, name := range names {
		if !slices.ContainsFunc(all, func(k Issued) bool { return k.Name == name }) {
			return fmt.Errorf("there is no key %.40q: `coordinator keys list` shows the keys", name)
		}
	}
	var serials [][]byte
	for _, k := range all {
		if !k.Revoked && slices.Contains(names, k.Name) {
			serials = append(serials, k.Serial())
		}
	}
	ring, err := a.Ring()
	if err != nil || len(serials) == 0 {
		return err
	}
	der, err := a.Revocation(serials...)
	if err == nil {
		err = ring.Revoke(der)
	}
	return errors.Join(err, ring.SaveRevocations(a.dir))
}

// Ring returns an admin's key that exists only in memory.
func (a *Authority) Ring() (*Ring, error) {
	pair, err := newPair(template(Identity{Admin, ownName}, backdate), a.root)
	if err != nil {
		return nil, err
	}
	r := newRing("", a.root.Leaf, pair)
	return r, r.LoadRevocations(a.dir)
}
