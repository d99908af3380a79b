package admission

import (
	"crypto/rand"
	"crypto/sha256"
	"strings"
)

// TokenOrigin says whether a running cluster issued a join token, or whether the token was created offline.
//
// The origin is encoded in the token's ID, because the token format has no spare field and older releases
// must still parse it. The first half of the ID is random. The second half is a hash of the origin, the
// first half and the token's fields. About two in a million of the fully random IDs of older releases
// match such a hash by chance.
type TokenOrigin byte

const (
	// OriginUnknown is the origin of tokens from an older release, which did not encode an origin in the ID.
	OriginUnknown TokenOrigin = iota
	// OriginOffline is the origin of tokens that were created from the certificate authority's folder. No
	// cluster knows such a token before its first use.
	OriginOffline
	// OriginRunningCluster is the origin of tokens that a running cluster issued. Such a token is valid only
	// in a cluster whose Raft log has a record of it.
	OriginRunningCluster
)

// idRandomPrefixLength is the number of random characters at the start of a token's ID. The remaining
// characters are a hash that encodes the TokenOrigin.
const idRandomPrefixLength = tokenIDLength / 2

// Origin returns the origin that is encoded in the token's ID. The result can be trusted only if the token
// has passed Token.Verify.
func (t Token) Origin() TokenOrigin {
	for _, o := range []TokenOrigin{OriginRunningCluster, OriginOffline} {
		if t.ID == t.idWithOriginHash(t.ID[:idRandomPrefixLength], o) {
			return o
		}
	}
	return OriginUnknown
}

func (t Token) idWithOriginHash(randomPrefix string, origin TokenOrigin) string {
	sum := sha256.Sum256(append(append(t.encodeSignedFields(), byte(origin)), randomPrefix...))
	return (randomPrefix + tokenEncoding.EncodeToString(sum[:]))[:tokenIDLength]
}

// generateIDWithOrigin picks a random token ID that encodes origin. The ID includes a hash of the token's
// other fields, so those must be set first. generateIDWithOrigin retries if the hash happens to match another
// origin too.
func (t *Token) generateIDWithOrigin(origin TokenOrigin) {
	for t.ID == "" || t.Origin() != origin {
		t.ID = t.idWithOriginHash(strings.ToLower(rand.Text()[:idRandomPrefixLength]), origin)
	}
}
