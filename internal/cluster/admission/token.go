// Package admission lets an applicant (a new coordinator, worker or user) exchange a join token for a
// TLS certificate, in the manner of k3s and kubeadm.
//
// A token pins the cluster's certificate authority (CA). So the applicant first verifies the coordinator's
// certificate, and only then sends the token and a certificate signing request. The token's secret is a
// MAC of its other fields, under a key that is derived from the CA's key. So a token can be created before
// its cluster exists, and no token secret is stored anywhere. The token's ID shows whether a running
// cluster issued the token, or whether it was created offline from the CA's folder: see TokenOrigin.
//
// Begin with Token in token.go. exchange.go has the two sides of the join protocol, JoinServer and
// RedeemToken. limiter.go rate-limits failed attempts.
package admission

import (
	"crypto/hmac"
	"encoding/base32"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"slices"
	"strings"
	"time"

	"convoy/api"
	"convoy/keys"
)

const (
	// DefaultTokenLifetime is the lifetime of a join token unless its creator chooses another. It leaves time to
	// set up the hosts, and limits how long a leaked token is useful.
	DefaultTokenLifetime = 24 * time.Hour
	// MaxTokenUses is the highest use limit that a token can have, because the limit is stored in 16 bits.
	MaxTokenUses = math.MaxUint16
)

// Token is a join token, which its holder can exchange for a certificate with one role. The token's text
// is "cv1-", the ID, "-", and the base32 encoding of:
//
//	16 bytes  the pin: a hash of the certificate of the cluster's certificate authority
//	 1 byte   the role, as an index into rolesByWireCode
//	 4 bytes  the expiry time in Unix seconds
//	 2 bytes  the maximum number of uses
//	16 bytes  the secret: a MAC of the ID and the fields above
//	 1 byte   a checksum, which detects most typing errors
type Token struct {
	ID        string // identifies the token; it is not secret and may be logged
	CAPin     keys.Pin
	Role      keys.Role
	ExpiresAt time.Time
	MaxUses   uint16 // how many times the token may be redeemed; 0 means no limit

	secret *[secretBytes]byte // the token's MAC; a pointer, so that printing a Token never reveals it
}

// These constants describe the text form of a Token. signedFieldBytes is the total size of the pin, the
// role, the expiry time and the use limit.
const (
	tokenPrefix      = "cv1-"
	tokenIDLength    = 8
	signedFieldBytes = 23
	secretBytes      = 16
)

var (
	rolesByWireCode = []keys.Role{keys.Coordinator, keys.Worker, keys.User, keys.Admin}
	tokenEncoding   = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
)

// CheckTokenParameters returns an error if a join token cannot have this role, lifetime or use limit.
func CheckTokenParameters(role keys.Role, validSeconds int64, maxUses int) error {
	switch {
	case !slices.Contains(rolesByWireCode, role):
		return fmt.Errorf("role %.40q: want worker, coordinator, user or admin", role)
	case validSeconds < 1 || validSeconds > int64(keys.AuthorityLifetime/time.Second):
		return fmt.Errorf("a token must be valid for 1s to %.0fd", keys.AuthorityLifetime.Hours()/24)
	case maxUses < 0 || maxUses > MaxTokenUses:
		return fmt.Errorf("%d uses: want 1 to %d, or 0 for no limit", maxUses, MaxTokenUses)
	}
	return nil
}

// NewToken creates a join token that issuer signs, and that expires validSeconds from now. It returns an
// error if CheckTokenParameters rejects the role, the lifetime or the use limit.
func NewToken(issuer keys.Issuer, origin TokenOrigin, role keys.Role, validSeconds int64, maxUses int) (t Token, err error) {
	if err := CheckTokenParameters(role, validSeconds, maxUses); err != nil {
		return Token{}, err
	}
	t = Token{CAPin: issuer.Pin(), Role: role, ExpiresAt: time.Unix(time.Now().Unix()+validSeconds, 0), MaxUses: uint16(maxUses)}
	t.generateIDWithOrigin(origin)
	t.secret, err = t.computeSecret(issuer)
	return t, err
}

func (t Token) encodeSignedFields() []byte {
	b := append(t.CAPin[:], byte(slices.Index(rolesByWireCode, t.Role)))
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(b, uint32(t.ExpiresAt.Unix())), t.MaxUses)
}

func (t Token) computeSecret(issuer keys.Issuer) (*[secretBytes]byte, error) {
	mac, err := issuer.MAC(append([]byte(tokenPrefix+t.ID), t.encodeSignedFields()...))
	return (*[secretBytes]byte)(mac), err
}

// Verify checks the token's MAC. It reports whether issuer created the token and no field was altered.
func (t Token) Verify(issuer keys.Issuer) bool {
	want, err := t.computeSecret(issuer)
	return err == nil && hmac.Equal(want[:], t.secret[:])
}

// TextWithSecret returns the text form of the token, which includes its secret. Never log the result.
func (t Token) TextWithSecret() string {
	b := append(t.encodeSignedFields(), t.secret[:]...)
	return tokenPrefix + t.ID + "-" + tokenEncoding.EncodeToString(append(b, byte(crc32.ChecksumIEEE(append([]byte(t.ID), b...)))))
}

// PublicRecord returns the token's public fields, without the secret, for storage in the Raft log.
func (t Token) PublicRecord() *api.TokenRecord {
	return &api.TokenRecord{Id: t.ID, Role: string(t.Role), ExpiresUnix: t.ExpiresAt.Unix(), Uses: uint32(t.MaxUses)}
}

var errMalformedToken = errors.New("the token is incomplete or mistyped: copy it again, from cv1- to its end")

// ParseToken parses the text form of a token and checks its checksum, but does not verify its MAC. Errors
// never quote the text, because it contains the secret.
func ParseToken(text string) (Token, error) {
	text = strings.TrimSpace(text)
	if !strings.HasPrefix(text, tokenPrefix) {
		return Token{}, errors.New("this is not a token of this release: a token begins with " + tokenPrefix + " and comes from `coordinator token create`")
	}
	id, rest, _ := strings.Cut(text[len(tokenPrefix):], "-")
	b, err := tokenEncoding.DecodeString(rest)
	if err != nil || !isValidTokenID(id) {
		return Token{}, errMalformedToken
	}
	if len(b) != signedFieldBytes+secretBytes+1 || int(b[16]) >= len(rolesByWireCode) {
		return Token{}, errMalformedToken
	}
	t := Token{
		ID: id, CAPin: keys.Pin(b), Role: rolesByWireCode[b[16]], ExpiresAt: time.Unix(int64(binary.BigEndian.Uint32(b[17:])), 0),
		MaxUses: binary.BigEndian.Uint16(b[21:]), secret: (*[secretBytes]byte)(b[signedFieldBytes:]),
	}
	if t.TextWithSecret() != text {
		return Token{}, errMalformedToken
	}
	return t, nil
}

// isValidTokenID reports whether id consists of exactly tokenIDLength base32 characters. It checks for
// line breaks separately, because the base32 decoder skips them.
func isValidTokenID(id string) bool {
	_, err := tokenEncoding.DecodeString(id)
	return err == nil && len(id) == tokenIDLength && !strings.ContainsAny(id, "\r\n")
}
