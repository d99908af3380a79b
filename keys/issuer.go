package keys

import (
	"bytes"
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/hmac"
	"crypto/rand"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"math/big"
	"time"
)

// Pin identifies an authority: the first half of the SHA-256 of its certificate.
type Pin [16]byte

func pinOf(root *x509.Certificate) Pin {
	sum := sha256.Sum256(root.Raw)
	return Pin(sum[:len(Pin{})])
}

// Pin identifies the authority of this key.
func (r *Ring) Pin() Pin { return pinOf(r.root) }

// Issuer is an authority's private keys, without its folder.
type Issuer struct {
	root, renewer *tls.Certificate
}

// Pin identifies the authority.
func (i Issuer) Pin() Pin { return pinOf(i.root.Leaf) }

// pairSeparator is text between PEM blocks, which decoders skip.
const pairSeparator = "renewer\n"

// Export returns the private keys for ImportIssuer.
func (i Issuer) Export() ([]byte, error) {
	root, err := encodePair(i.root)
	renewer, failed := encodePair(i.renewer)
	return bytes.Join([][]byte{root, renewer}, []byte(pairSeparator)), errors.Join(err, failed)
}

// ImportIssuer reads what Export returned.
func ImportIssuer(text []byte) (Issuer, error) {
	first, second, _ := bytes.Cut(text, []byte("-\n"+pairSeparator))
	first = append(bytes.Clone(first), "-\n"...)
	root, err := tls.X509KeyPair(first, first)
	renewer, failed := tls.X509KeyPair(second, second)
	if err != nil || failed != nil || renewer.Leaf.CheckSignatureFrom(root.Leaf) != nil {
		return Issuer{}, errors.New("these are not the keys of an authority")
	}
	return Issuer{&root, &renewer}, nil
}

// MAC authenticates a message with a secret that only holders of the issuer can derive.
func (i Issuer) MAC(message []byte) ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(i.root.PrivateKey)
	secret := sha256.Sum256(append([]byte("Convoy MAC 1\x00"), key...))
	mac := hmac.New(sha256.New, secret[:])
	mac.Write(message)
	return mac.Sum(nil), err
}

// Request is a checked signing request from an Applicant.
type Request struct{ key *ecdsa.PublicKey }

// ParseRequest checks that the holder of a private key has made the request.
func ParseRequest(der []byte) (Request, error) {
	r, err := x509.ParseCertificateRequest(der)
	if err == nil {
		if key, is := r.PublicKey.(*ecdsa.PublicKey); is && key.Curve == elliptic.P256() && r.CheckSignature() == nil {
			return Request{key}, nil
		}
	}
	return Request{}, errors.New("the signing request is damaged, or its key is not of type P-256")
}

// Serial returns the serial number of every certificate for this request's key. So a repeated
// request counts as one, and one revocation ends all its certificates.
func (r Request) Serial() []byte {
	point, _ := r.key.Bytes() // ParseRequest has checked the curve
	sum := sha256.Sum256(point)
	sum[0] = 0x40 | sum[0]&0x3f // positive, and without a leading zero
	return sum[:16]
}

// Issue returns a certificate for the key of a request, and for a coordinator the renewer too.
func (i Issuer) Issue(id Identity, r Request) (certificate, renewer []byte, err error) {
	return i.issueAfter(time.Time{}, id, r)
}

func (i Issuer) issueAfter(evicted time.Time, id Identity, r Request) (certificate, renewer []byte, err error) {
	if err := id.Check(); err != nil {
		return nil, nil, err
	}
	t := template(id, DefaultLifetime)
	t.SerialNumber = new(big.Int).SetBytes(r.Serial())
	if !made(t).After(evicted) {
		t.Subject.SerialNumber = stamp(evicted.Add(time.Nanosecond))
	}
	certificate, err = x509.CreateCertificate(rand.Reader, t, i.root.Leaf, r.key, i.root.PrivateKey)
	if err == nil && id.Role == Coordinator {
		renewer, err = encodePair(i.renewer)
	}
	return certificate, renewer, err
}

// Revocation returns a list for Ring.Revoke with the keys of these serial numbers.
func (i Issuer) Revocation(serials ...[]byte) ([]byte, error) {
	now := time.Now()
	list := &x509.RevocationList{Number: big.NewInt(now.UnixNano()), ThisUpdate: now, NextUpdate: i.root.Leaf.NotAfter}
	for _, serial := range serials {
		entry := x509.RevocationListEntry{SerialNumber: new(big.Int).SetBytes(serial), RevocationTime: now}
		list.RevokedCertificateEntries = append(list.RevokedCertificateEntries, entry)
	}
	return x509.CreateRevocationList(rand.Reader, list, i.root.Leaf, i.root.PrivateKey.(crypto.Signer))
}
