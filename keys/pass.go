package keys

import (
	"bytes"
	"compress/flate"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"math/big"
	"slices"
	"time"
)

// Pass is a bearer token for the web UI. It lets a browser act as the person who signed it.
// Each coordinator can check it by itself.
//
// Its text is base64url of:
//
//	64 bytes  r and s of the ECDSA signature over passDomain and the rest
//	 1 byte   passFull or passWatchOnly
//	 4 bytes  the expiry in Unix seconds, big-endian
//	          the certificates, deflated with the authority's as the dictionary
//
// The certificates are the key's original, and before it the renewal if the pass outlasts the
// original. Coordinators have the renewer's themselves.
type Pass struct {
	Identity
	WatchOnly bool
	Expires   time.Time

	chain []*x509.Certificate
}

const (
	// passDomain separates passes from the key's only other signatures, those of TLS 1.3, whose
	// input begins with 64 spaces.
	passDomain = "Convoy pass 1\x00"

	passFull, passWatchOnly = 1, 2

	scalarBytes   = 32
	passHeadBytes = 5
	maxPassBytes  = 2048 // of the text, and of the inflated certificates
)

var (
	passEncoding = base64.RawURLEncoding.Strict()
	errBadPass   = errors.New("the link is incomplete, or for another cluster")
)

func passDigest(body []byte) []byte {
	sum := sha256.Sum256(append([]byte(passDomain), body...))
	return sum[:]
}

// SignPass returns the text of a Pass, and when it expires: after valid, or earlier with the key.
func (r *Ring) SignPass(valid time.Duration, watchOnly bool) (text string, expires time.Time, err error) {
	own := r.own.Load()
	key, is := own.PrivateKey.(*ecdsa.PrivateKey)
	chain, err := parseChain(own.Certificate)
	if err != nil || !is || key.Curve != elliptic.P256() {
		return "", expires, errors.New("the key cannot sign a link: " + newKey)
	}
	expires = time.Unix(min(time.Now().Add(valid).Unix(), own.Leaf.NotAfter.Unix()), 0)
	certificates := original(chain).Raw
	if expires.After(original(chain).NotAfter) {
		certificates = slices.Concat(own.Leaf.Raw, certificates)
	}
	kind := byte(passFull)
	if watchOnly {
		kind = passWatchOnly
	}
	body := bytes.NewBuffer(binary.BigEndian.AppendUint32([]byte{kind}, uint32(expires.Unix())))
	deflated, _ := flate.NewWriterDict(body, flate.BestCompression, r.root.Raw) // the level is valid
	_, _ = deflated.Write(certificates)                                         // a buffer does not fail
	_ = deflated.Close()
	sigR, sigS, err := ecdsa.Sign(rand.Reader, key, passDigest(body.Bytes()))
	if err != nil {
		return "", expires, err
	}
	raw := slices.Concat(sigR.FillBytes(make([]byte, scalarBytes)), sigS.FillBytes(make([]byte, scalarBytes)), body.Bytes())
	return passEncoding.EncodeToString(raw), expires, nil
}

// CheckPass accepts a pass that is valid now, from the valid key of a user or an admin. r must be a
// coordinator's. No error repeats the text.
func (r *Ring) CheckPass(text string) (Pass, error) {
	p, err := r.parsePass(text)
	if err != nil {
		return Pass{}, err
	}
	if !time.Now().Before(p.Expires) {
		return Pass{}, fmt.Errorf("the link expired at %s UTC", p.Expires.UTC().Format(time.DateTime))
	}
	if p.Identity, err = r.Check(p.chain, User, Admin); err != nil {
		return Pass{}, err
	}
	return p, nil
}

// parsePass checks only that the key in the pass has signed it.
func (r *Ring) parsePass(text string) (Pass, error) {
	raw, err := passEncoding.DecodeString(text)
	if err != nil || len(text) > maxPassBytes || len(raw) < 2*scalarBytes+passHeadBytes {
		return Pass{}, errBadPass
	}
	sigR, sigS := new(big.Int).SetBytes(raw[:scalarBytes]), new(big.Int).SetBytes(raw[scalarBytes:2*scalarBytes])
	body := raw[2*scalarBytes:]
	certificates, err := io.ReadAll(io.LimitReader(flate.NewReaderDict(bytes.NewReader(body[passHeadBytes:]), r.root.Raw), maxPassBytes))
	if err != nil {
		return Pass{}, errBadPass
	}
	chain, err := x509.ParseCertificates(certificates)
	if err != nil || len(chain) == 0 || body[0] != passFull && body[0] != passWatchOnly {
		return Pass{}, errBadPass
	}
	if key, is := chain[0].PublicKey.(*ecdsa.PublicKey); !is || !ecdsa.Verify(key, passDigest(body), sigR, sigS) {
		return Pass{}, errBadPass
	}
	if len(chain) == 2 && r.renewer != nil {
		chain = slices.Insert(chain, 1, r.renewer.Leaf)
	}
	return Pass{WatchOnly: body[0] == passWatchOnly, Expires: time.Unix(int64(binary.BigEndian.Uint32(body[1:])), 0), chain: chain}, nil
}

// WatchPass is Watch for a pass that CheckPass accepted.
func (r *Ring) WatchPass(p Pass, end func()) (stop func()) {
	return r.watchUntil(p.chain, p.Expires, end)
}
