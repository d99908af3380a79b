package keys

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

// ErrOtherCluster means that a server's authority is not the pinned one.
var ErrOtherCluster = errors.New("it belongs to another cluster than the token")

// Applicant is a newcomer that has a private key, but no certificate yet.
type Applicant struct {
	dir     string
	pin     Pin
	pending *tls.Certificate
	root    *x509.Certificate // nil until a handshake has shown it
}

// Apply makes a private key in a folder, or takes that of an interrupted attempt. So repeating an
// attempt does not use a token twice. The folder's present key stays until Accept.
func Apply(dir string, pin Pin) (*Applicant, error) {
	path := filepath.Join(dir, pendingFile)
	pending, err := readPair(path)
	if own, failed := readPair(filepath.Join(dir, keyFile)); err == nil && failed == nil && sameKey(own.Leaf, pending.Leaf) {
		err = fs.ErrNotExist // Accept was interrupted at its end
	}
	if err != nil {
		if pending, err = newPair(&x509.Certificate{}, nil); err == nil {
			err = errors.Join(os.MkdirAll(dir, 0o700), writePair(path, pending))
		}
	}
	if err != nil {
		return nil, fmt.Errorf("make a key: %w", err)
	}
	return &Applicant{dir: dir, pin: pin, pending: pending}, nil
}

// Request returns the signing request for ParseRequest.
func (a *Applicant) Request() ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, a.pending.PrivateKey)
}

// Config returns a client's TLS configuration. Its handshake succeeds only with a coordinator of
// the pinned authority that uses ApplicantsConfig.
func (a *Applicant) Config() *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		InsecureSkipVerify: true, // the pin and the role replace the host name
		VerifyConnection: func(s tls.ConnectionState) error {
			chain := s.PeerCertificates
			if len(chain) < 2 || pinOf(original(chain)) != a.pin {
				return ErrOtherCluster
			}
			a.root = original(chain)
			_, err := newRing("", a.root, a.pending).Check(chain[:len(chain)-1], Coordinator)
			return err
		},
	}
}

// ApplicantsConfig returns a coordinator's TLS configuration for callers without a key. It shows
// them the authority's certificate too.
func (r *Ring) ApplicantsConfig() *tls.Config {
	return &tls.Config{
		MinVersion: tls.VersionTLS13, SessionTicketsDisabled: true,
		GetCertificate: func(*tls.ClientHelloInfo) (*tls.Certificate, error) {
			shown := *r.own.Load()
			shown.Certificate = append(slices.Clip(shown.Certificate), r.root.Raw)
			return &shown, nil
		},
	}
}

// Accept checks what Issuer.Issue returned, and completes the folder for Open. It needs a
// handshake with Config first.
func (a *Applicant) Accept(certificate, renewer []byte) error {
	leaf, err := x509.ParseCertificate(certificate)
	if err != nil || a.root == nil || !sameKey(leaf, a.pending.Leaf) {
		return errors.New("the coordinator has sent no certificate for this key")
	}
	pair := &tls.Certificate{Certificate: [][]byte{certificate}, PrivateKey: a.pending.PrivateKey, Leaf: leaf}
	if err := newRing("", a.root, pair).Valid(Roles()...); err != nil {
		return err
	}
	err = write(filepath.Join(a.dir, rootFile), encode(certificateBlock, a.root.Raw))
	if err == nil && len(renewer) > 0 {
		err = write(filepath.Join(a.dir, renewerFile), renewer)
	}
	if err == nil { // last, because it makes the folder a key
		err = writePair(filepath.Join(a.dir, keyFile), pair)
	}
	if err != nil {
		return fmt.Errorf("save the key: %w", err)
	}
	return os.Remove(filepath.Join(a.dir, pendingFile))
}
