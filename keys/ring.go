package keys

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"
)

// Ring is a process's key, and what it needs to check those of others. It is safe for
// concurrent use. Settings that take a *Ring work without TLS if it is nil.
type Ring struct {
	dir     string // "" if the key is only in memory
	root    *x509.Certificate
	own     atomic.Pointer[tls.Certificate]
	renewer *tls.Certificate // nil unless it is a coordinator's

	// accountDir is the authority's folder if the key is from LocalKey. The account's processes share
	// their revocations there, because a colleague's key fits all of the account's clusters.
	accountDir string

	mu      sync.Mutex
	lists   [][]byte             // of revoked keys, in ascending order
	revoked map[string]time.Time // by the serial numbers of originals and of names: the date of their newest list
	watches map[*watch]bool
}

func newRing(dir string, root *x509.Certificate, own *tls.Certificate) *Ring {
	r := &Ring{dir: dir, root: root, revoked: map[string]time.Time{}, watches: map[*watch]bool{}}
	r.own.Store(own)
	return r
}

// Open reads a folder that Authority.Add made. Valid says whether others will accept the key.
func Open(dir string) (*Ring, error) {
	if _, err := os.Stat(filepath.Join(dir, authorityFile)); err == nil {
		return nil, fmt.Errorf("%s is the authority's folder: name the folder of one key within it, which `coordinator keys add` makes", dir)
	}
	r, err := open(dir)
	if err != nil {
		return nil, fmt.Errorf("read the key: %w: name an unchanged folder from `coordinator keys add` that this user may read", err)
	}
	return r, nil
}

func open(dir string) (*Ring, error) {
	root, err := readCertificate(filepath.Join(dir, rootFile))
	if err != nil {
		return nil, err
	}
	own, err := readKey(dir)
	if err != nil {
		return nil, err
	}
	r := newRing(dir, root, own)
	if r.Self().Role == Coordinator {
		if r.renewer, err = readPair(filepath.Join(dir, renewerFile)); err != nil {
			return nil, err
		}
	}
	return r, r.LoadRevocations(dir)
}

// Self is the holder of this key.
func (r *Ring) Self() Identity { return identityOf(r.own.Load().Leaf) }

// Serial returns the serial number by which this key is revoked, big-endian.
func (r *Ring) Serial() []byte {
	chain := r.own.Load().Certificate
	first, _ := x509.ParseCertificate(chain[len(chain)-1]) // it was parsed when it was loaded
	return first.SerialNumber.Bytes()
}

// Expires is when this key's current certificate expires.
func (r *Ring) Expires() time.Time { return r.own.Load().Leaf.NotAfter }

// Valid returns an error if others would refuse this key in one of the roles.
func (r *Ring) Valid(roles ...Role) error { return r.checkPair(r.own.Load(), roles...) }

// OpenValid is Open for a key that is about to be used. It fails unless the key is valid now and has one of the roles.
func OpenValid(dir string, roles ...Role) (*Ring, error) {
	r, err := Open(dir)
	if err != nil {
		return nil, err
	}
	_ = r.Refresh() // a coordinator's key renews itself, even if it cannot be saved
	if err := r.Valid(roles...); err != nil {
		return nil, err
	}
	return r, nil
}

func (r *Ring) checkPair(pair *tls.Certificate, roles ...Role) error {
	chain, err := parseChain(pair.Certificate)
	if err == nil {
		_, err = r.Check(chain, roles...)
	}
	return err
}

const newKey = "join again with a token, or make a new one with `coordinator keys add`"

// These are the errors of Check that callers need to distinguish.
var (
	ErrRevoked = errors.New("revoked")
	// ErrOtherAuthority means that a key belongs to a cluster with another authority.
	ErrOtherAuthority = errors.New("the key is from another authority")
	// ErrClock means that this machine's date is before the day on which a key was made.
	ErrClock = errors.New("set this machine's clock")
)

// Check returns the holder of a chain of certificates: an original, or a renewal, the renewer and
// the original. It fails unless the chain is valid now and has one of the roles. A renewal
// counts from its original's beginning, so a signer whose clock was ahead locks no holder out.
func (r *Ring) Check(chain []*x509.Certificate, roles ...Role) (Identity, error) {
	if len(chain) == 0 {
		return Identity{}, errors.New("the other side has no key: give it --tls DIR")
	}
	leaf, now := chain[0], time.Now()
	id := identityOf(leaf)
	var err error
	switch {
	case !r.genuine(chain) || !id.wellFormed():
		err = fmt.Errorf("%w: %s", ErrOtherAuthority, r.otherAuthorityAdvice())
	case r.refuses(original(chain)):
		err = fmt.Errorf("the key of %v is %w: %s", id, ErrRevoked, newKey)
	case now.After(r.root.NotAfter):
		err = errors.New("the authority has expired: check the clock, or begin again with `coordinator keys init`")
	case now.After(leaf.NotAfter):
		err = fmt.Errorf("the key of %v expired on %s: if this machine's clock is right, %s", id, leaf.NotAfter.Format(time.DateOnly), newKey)
	case early(original(chain)):
		err = fmt.Errorf("the key of %v is not valid before %s: %w; if that is right, %s", id, original(chain).NotBefore.Format(time.DateOnly), ErrClock, newKey)
	case !slices.Contains(roles, id.Role):
		err = fmt.Errorf("the key is that of %v, but the role %s is needed: %s", id, anyOf(roles), newKey)
	default:
		return id, nil
	}
	return Identity{}, err
}

func original(chain []*x509.Certificate) *x509.Certificate { return chain[len(chain)-1] }

// genuine checks the signatures. CheckSignatureFrom accepts only signers that are authorities.
func (r *Ring) genuine(chain []*x509.Certificate) bool {
	leaf, first := chain[0], original(chain)
	if first.IsCA || first.CheckSignatureFrom(r.root) != nil {
		return false
	}
	return len(chain) == 1 || len(chain) == 3 &&
		chain[1].CheckSignatureFrom(r.root) == nil && leaf.CheckSignatureFrom(chain[1]) == nil &&
		identityOf(leaf) == identityOf(first) && sameKey(leaf, first)
}
