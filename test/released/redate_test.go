//go:build released

package released

import (
	"bytes"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"testing"
	"time"
)

// longValid lets a recorded token last as long as its authority: 30 years, which no release can exceed.
const longValid = " --valid 10950d"

// redateKeys makes the recorded keys in dir valid today, because a login lasts only a year. Their
// authority in dir/keys signs each certificate again, with other dates and no other change.
func redateKeys(t *testing.T, dir string) {
	file := filepath.Join(dir, "keys", "authority.pem")
	authority, err := tls.LoadX509KeyPair(file, file)
	if errors.Is(err, fs.ErrNotExist) {
		return
	}
	must(t, err)
	rewrite(t, dir, "key.pem", func(text []byte) []byte {
		for block, rest := pem.Decode(text); block != nil; block, rest = pem.Decode(rest) {
			if block.Type == "CERTIFICATE" {
				redated := &pem.Block{Type: block.Type, Bytes: redate(t, block.Bytes, authority)}
				text = bytes.Replace(text, pem.EncodeToMemory(block), pem.EncodeToMemory(redated), 1)
			}
		}
		return text
	})
}

func redate(t *testing.T, der []byte, authority tls.Certificate) []byte {
	c, err := x509.ParseCertificate(der)
	must(t, err)
	must(t, c.CheckSignatureFrom(authority.Leaf))
	now, lifetime := time.Now(), c.NotAfter.Sub(c.NotBefore)
	c.NotBefore = now.Add(-24 * time.Hour) // as in a new key
	c.NotAfter = c.NotBefore.Add(lifetime)
	c.ExtraExtensions = c.Extensions
	// An eviction ends only the keys that were made before it, and the recorder's clock may have been ahead.
	if made, err := strconv.ParseInt(c.Subject.SerialNumber, 10, 64); err == nil && made > now.UnixNano() {
		c.Subject.SerialNumber = strconv.FormatInt(now.UnixNano(), 10)
		c.RawSubject = nil
	}
	der, err = x509.CreateCertificate(rand.Reader, c, authority.Leaf, c.PublicKey, authority.PrivateKey)
	must(t, err)
	return der
}

// rewrite edits all files below dir that have a name.
func rewrite(t *testing.T, dir, name string, edit func([]byte) []byte) {
	must(t, filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || entry.Name() != name {
			return err
		}
		return os.WriteFile(path, edit(read(t, path)), 0o600)
	}))
}
