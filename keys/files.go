package keys

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// The files of the folders. A key's name has no dot, so its folder cannot collide with them.
const (
	authorityFile = "authority.pem" // its private key and certificate; only in the authority's folder
	issuedFolder  = "issued.d"      // the certificates that it has signed; only there too
	rootFile      = "authority.crt"
	keyFile       = "key.pem"     // a private key and its chain
	spareFile     = "spare.pem"   // the same with a chain that ends later; only after a wrong clock
	renewerFile   = "renewer.pem" // only for coordinators
	pendingFile   = "pending.pem" // an Applicant's private key, until it has a certificate

	// RevokedFile is the file of SaveRevocations.
	RevokedFile = "revoked.pem"
)

const (
	maxFile = 4 << 20 // bytes
	// backdate lets machines accept a new certificate although their clocks are behind.
	backdate = 24 * time.Hour
)

// read returns the content of a small regular file.
func read(path string) ([]byte, error) {
	info, err := os.Stat(path)
	if err != nil {
		return nil, err
	}
	if !info.Mode().IsRegular() {
		return nil, fmt.Errorf("%s is not a regular file", path)
	}
	text, err := bounded.ReadFile(path, maxFile)
	return bytes.TrimPrefix(text, []byte("\ufeff")), err
}

// write replaces a file as a whole. It asks for a mode that admits only this user.
func write(path string, content []byte) error {
	if err := platform.WriteFile(path, content, 0o600); err != nil {
		return err
	}
	return platform.SyncFolder(filepath.Dir(path))
}

// The kinds of PEM blocks.
const certificateBlock, listBlock = "CERTIFICATE", "X509 CRL"

func encode(kind string, blocks ...[]byte) (text []byte) {
	for _, b := range blocks {
		text = append(text, pem.EncodeToMemory(&pem.Block{Type: kind, Bytes: b})...)
	}
	return text
}

// decode returns all blocks of a text. pem.Decode skips damaged ones, so they are counted.
func decode(text []byte) (blocks [][]byte, err error) {
	for b, rest := pem.Decode(text); b != nil; b, rest = pem.Decode(rest) {
		blocks = append(blocks, b.Bytes)
	}
	if 4*len(blocks) != bytes.Count(text, []byte("-----")) || len(blocks) == 0 && len(bytes.TrimSpace(text)) > 0 {
		return nil, errors.New("its PEM text is damaged")
	}
	return blocks, nil
}

func parseChain(chain [][]byte) ([]*x509.Certificate, error) {
	if len(chain) == 0 {
		return nil, errors.New("there is no certificate")
	}
	return x509.ParseCertificates(bytes.Join(chain, nil))
}

func readCertificate(path string) (*x509.Certificate, error) {
	text, err := read(path)
	if err != nil {
		return nil, err
	}
	b, _ := pem.Decode(text)
	if b == nil {
		return nil, fmt.Errorf("%s has no certificate", path)
	}
	c, err := x509.ParseCertificate(b.Bytes)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return c, nil
}

func readPair(path string) (*tls.Certificate, error) { return readSplitPair(path, path) }

func readSplitPair(path, keyPath string) (*tls.Certificate, error) {
	text, err := read(path)
	key := text
	if err == nil && keyPath != path {
		key, err = read(keyPath)
	}
	if err != nil {
		return nil, err
	}
	pair, err := tls.X509KeyPair(text, key)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", path, err)
	}
	return &pair, nil
}

// writePair saves a new private key, unless other users could read it.
func writePair(path string, pair *tls.Certificate) error {
	text, err := encodePair(pair)
	if err == nil {
		err = platform.WriteSecret(path, text)
	}
	if err != nil {
		return err
	}
	return platform.SyncFolder(filepath.Dir(path))
}

// writeRenewed saves another certificate of a key that the folder has already. A refusal would hide
// nothing, and let the key expire.
func writeRenewed(path string, pair *tls.Certificate) error {
	text, err := encodePair(pair)
	if err != nil {
		return err
	}
	return write(path, text)
}

func encodePair(pair *tls.Certificate) ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(pair.PrivateKey)
	return append(encode(certificateBlock, pair.Certificate...), encode("PRIVATE KEY", key)...), err
}

// newPair makes a key and its certificate. Without a signer the key signs that itself.
func newPair(template *x509.Certificate, signer *tls.Certificate) (*tls.Certificate, error) {
	key, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader) // browsers do not take Ed25519
	if err != nil {
		return nil, err
	}
	if signer == nil {
		signer = &tls.Certificate{Leaf: template, PrivateKey: key}
	}
	der, err := x509.CreateCertificate(rand.Reader, template, signer.Leaf, key.Public(), signer.PrivateKey)
	if err != nil {
		return nil, err
	}
	leaf, err := x509.ParseCertificate(der)
	return &tls.Certificate{Certificate: [][]byte{der}, PrivateKey: key, Leaf: leaf}, err
}

// template describes a holder's certificate. Its host name is for programs that insist on one.
func template(id Identity, valid time.Duration) *x509.Certificate {
	now := time.Now()
	return &x509.Certificate{
		Subject:   pkix.Name{CommonName: id.Name, OrganizationalUnit: []string{string(id.Role)}, SerialNumber: stamp(now)},
		DNSNames:  []string{string(id.Role) + ".convoy"},
		NotBefore: now.Add(-backdate), NotAfter: now.Add(valid),
		KeyUsage:    x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth, x509.ExtKeyUsageServerAuth},
	}
}

// lifetime is the valid of template.
func lifetime(c *x509.Certificate) time.Duration { return c.NotAfter.Sub(c.NotBefore) - backdate }

// Keeps reports whether dir is the folder of a key or an authority, and entry is a name that the
// folder uses or may use.
func Keeps(dir, entry string) bool {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	return slices.Contains([]string{authorityFile, issuedFolder, rootFile, keyFile, renewerFile, RevokedFile}, entry) &&
		(has(authorityFile) || has(rootFile))
}
