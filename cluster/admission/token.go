// Package admission lets a newcomer exchange a token for a key, in the manner of k3s and kubeadm.
//
// A token pins the cluster's authority. So the newcomer checks the coordinator first, and only then
// sends the token and a signing request. The token's secret is a MAC of its other fields under a
// key that follows from the authority's. So a token can be made before its cluster exists, and no
// secret of a token is stored anywhere. Its ID says whether a cluster or the authority's folder
// made it: see Origin.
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
	// DefaultValid is how long a token lasts unless its maker says otherwise.
	DefaultValid = 24 * time.Hour
	// MaxUses is the highest limit of a token's uses.
	MaxUses = math.MaxUint16
)

// Token admits newcomers of one role. Its text is "cv1-", the ID, "-", and base32 of:
//
//	16 bytes  the pin
//	 1 byte   the role, as an index of roles
//	 4 bytes  the expiry in Unix seconds
//	 2 bytes  the limit of uses
//	16 bytes  the secret
//	 1 byte   a checksum, which finds most typing errors
type Token struct {
	ID      string // public
	Pin     keys.Pin
	Role    keys.Role
	Expires time.Time
	Uses    uint16 // 0 means no limit

	secret *[secretBytes]byte // a pointer, so that formatting a Token never shows it
}

const (
	prefix      = "cv1-"
	idLetters   = 8
	fieldBytes  = 23
	secretBytes = 16
)

var (
	roles    = []keys.Role{keys.Coordinator, keys.Worker, keys.User, keys.Admin}
	encoding = base32.NewEncoding("abcdefghijklmnopqrstuvwxyz234567").WithPadding(base32.NoPadding)
)

// CheckTerms returns why no token can have these terms.
func CheckTerms(role keys.Role, validSeconds int64, uses int) error {
	switch {
	case !slices.Contains(roles, role):
		return fmt.Errorf("role %.40q: want worker, coordinator, user or admin", role)
	case validSeconds < 1 || validSeconds > int64(keys.AuthorityLifetime/time.Second):
		return fmt.Errorf("a token must be valid for 1s to %.0fd", keys.AuthorityLifetime.Hours()/24)
	case uses < 0 || uses > MaxUses:
		return fmt.Errorf("%d uses: want 1 to %d, or 0 for no limit", uses, MaxUses)
	}
	return nil
}

// NewToken makes a token. See CheckTerms.
func NewToken(issuer keys.Issuer, origin Origin, role keys.Role, validSeconds int64, uses int) (t Token, err error) {
	if err := CheckTerms(role, validSeconds, uses); err != nil {
		return Token{}, err
	}
	t = Token{Pin: issuer.Pin(), Role: role, Expires: time.Unix(time.Now().Unix()+validSeconds, 0), Uses: uint16(uses)}
	t.chooseID(origin)
	t.secret, err = t.sign(issuer)
	return t, err
}

func (t Token) fields() []byte {
	b := append(t.Pin[:], byte(slices.Index(roles, t.Role)))
	return binary.BigEndian.AppendUint16(binary.BigEndian.AppendUint32(b, uint32(t.Expires.Unix())), t.Uses)
}

func (t Token) sign(issuer keys.Issuer) (*[secretBytes]byte, error) {
	mac, err := issuer.MAC(append([]byte(prefix+t.ID), t.fields()...))
	return (*[secretBytes]byte)(mac), err
}

// Verify reports whether the issuer has made the token as it is.
func (t Token) Verify(issuer keys.Issuer) bool {
	want, err := t.sign(issuer)
	return err == nil && hmac.Equal(want[:], t.secret[:])
}

// Text returns the token with its secret. Never log it.
func (t Token) Text() string {
	b := append(t.fields(), t.secret[:]...)
	return prefix + t.ID + "-" + encoding.EncodeToString(append(b, byte(crc32.ChecksumIEEE(append([]byte(t.ID), b...)))))
}

// Record returns what the log keeps of the token.
func (t Token) Record() *api.TokenRecord {
	return &api.TokenRecord{Id: t.ID, Role: string(t.Role), ExpiresUnix: t.Expires.Unix(), Uses: uint32(t.Uses)}
}

var errDamaged = errors.New("the token is incomplete or mistyped: copy it again, from cv1- to its end")

// ParseToken reads a token's text. No error repeats the text.
func ParseToken(text string) (Token, error) {
	text = strings.TrimSpace(text)
	if !strings.HasPrefix(text, prefix) {
		return Token{}, errors.New("this is not a token of this release: a token begins with " + prefix + " and comes from `coordinator token create`")
	}
	id, rest, _ := strings.Cut(text[len(prefix):], "-")
	b, err := encoding.DecodeString(rest)
	if _, bad := encoding.DecodeString(id); err != nil || bad != nil || len(id) != idLetters || strings.ContainsAny(id, "\r\n") || len(b) != fieldBytes+secretBytes+1 || int(b[16]) >= len(roles) {
		return Token{}, errDamaged
	}
	t := Token{
		ID: id, Pin: keys.Pin(b), Role: roles[b[16]], Expires: time.Unix(int64(binary.BigEndian.Uint32(b[17:])), 0),
		Uses: binary.BigEndian.Uint16(b[21:]), secret: (*[secretBytes]byte)(b[fieldBytes:]),
	}
	if t.Text() != text {
		return Token{}, errDamaged
	}
	return t, nil
}
