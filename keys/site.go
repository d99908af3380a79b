package keys

import (
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"net"
	"path/filepath"
	"sync/atomic"
	"time"
)

// SiteFile is the file of Site.Save.
const SiteFile = "page.pem"

// siteLifetime stays below the 825 days that Apple's systems accept.
const siteLifetime = 800 * 24 * time.Hour

// Site is the certificate that a web server shows to browsers. The cluster's keys cannot serve for
// that, because they name no host.
type Site struct {
	certFile, keyFile string // "" if it is self-signed
	unsaved           bool
	pair              atomic.Pointer[tls.Certificate]
}

// OpenSite reads a chain of certificates and its private key from PEM files.
func OpenSite(certFile, keyFile string) (*Site, error) {
	s := &Site{certFile: certFile, keyFile: keyFile}
	if _, err := s.Certificate(); err != nil {
		return nil, err
	}
	return s, nil
}

// SelfSignedSite returns the certificate that was saved in dir, which may be "". If that is missing,
// damaged, not valid yet, about to expire or for another host, it makes a new one. It writes nothing.
func SelfSignedSite(dir, host string) (*Site, error) {
	s := new(Site)
	if dir != "" {
		pair, err := readPair(filepath.Join(dir, SiteFile))
		if err == nil && pair.Leaf.VerifyHostname(host) == nil && !early(pair.Leaf) && time.Until(pair.Leaf.NotAfter) > siteLifetime/10 {
			s.pair.Store(pair)
			return s, nil
		}
	}
	c := &x509.Certificate{
		Subject:   pkix.Name{CommonName: "Convoy page"},
		NotBefore: time.Now().Add(-backdate), NotAfter: time.Now().Add(siteLifetime),
		KeyUsage: x509.KeyUsageDigitalSignature, ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
	}
	if ip := net.ParseIP(host); ip != nil {
		c.IPAddresses = []net.IP{ip}
	} else {
		c.DNSNames = []string{host}
	}
	pair, err := newPair(c, nil)
	if err != nil {
		return nil, fmt.Errorf("make a certificate for %q: %w", host, err)
	}
	s.unsaved = true
	s.pair.Store(pair)
	return s, nil
}

// Save writes a new self-signed certificate into a folder. It does nothing for others, or if s is nil.
func (s *Site) Save(dir string) error {
	if s == nil || !s.unsaved {
		return nil
	}
	return writePair(filepath.Join(dir, SiteFile), s.pair.Load())
}

// Certificate reads the files again, if the site has any. With an error it returns the last good
// pair, since a renewal replaces one file after the other.
func (s *Site) Certificate() (*tls.Certificate, error) {
	if s.certFile == "" {
		return s.pair.Load(), nil
	}
	pair, err := readSplitPair(s.certFile, s.keyFile)
	if err == nil {
		s.pair.Store(pair)
	}
	return s.pair.Load(), err
}

// Fingerprint returns the SHA-256 of a self-signed certificate. It is "" for others, or if s is nil.
func (s *Site) Fingerprint() string {
	if s == nil || s.certFile != "" {
		return ""
	}
	return fmt.Sprintf("%x", sha256.Sum256(s.pair.Load().Leaf.Raw))
}
