// Package lineage makes and compares the identities of clusters.
//
// A name and an authority do not identify a cluster: a founder that has lost its folder can found a
// second one with both. So the first leader draws a random identity, the origin. A recovery or a
// restore adds a later generation to it. The new cluster then keeps apart from what remains of the
// old one, and logins and workers can still tell that it continues theirs.
//
// An identity is ORIGIN or ORIGIN.GENERATION. Generations sort as text. Earlier releases compare
// identities only as a whole.
//
// Coordinators mix only within one generation. Logins and workers follow to later generations, and
// never back.
package lineage

import (
	"crypto/rand"
	"fmt"
	"strconv"
	"strings"
	"time"
)

// Header is the gRPC metadata with the identity of the cluster that a caller belongs to.
const Header = "convoy-cluster"

// Refused is the reason in the error details of a call whose Header names another cluster.
const Refused = "OTHER_CLUSTER"

// A generation has the Unix milliseconds of its beginning in hexadecimal digits, and then letters
// that tell two of the same time apart.
const timeDigits, saltLetters = 12, 10

// New returns the identity of a new cluster.
func New() string { return rand.Text() }

// Origin returns the identity that a cluster had before any recovery or restore.
func Origin(uid string) string {
	origin, _, _ := strings.Cut(uid, ".")
	return origin
}

// Next returns the identity of a cluster that continues another one from now on. Of two that
// continue the same one, the later counts.
func Next(uid string) string { return NextAt(uid, time.Now(), rand.Text()) }

// NextAt is Next for several coordinators that must derive the same identity. salt has at least 26
// letters. The generation is later than that of uid, even if the clock is behind.
func NextAt(uid string, at time.Time, salt string) string {
	if uid == "" { // the first release has no identity
		return salt[:26]
	}
	origin, generation, _ := strings.Cut(uid, ".")
	before, _ := strconv.ParseInt(generation[:min(len(generation), timeDigits)], 16, 64) // 0 for an origin
	return fmt.Sprintf("%s.%0*x%s", origin, timeDigits, max(at.UnixMilli(), before+1), salt[:saltLetters])
}

// Continues reports whether uid is the cluster earlier, or a later generation of it.
func Continues(uid, earlier string) bool { return Origin(uid) == Origin(earlier) && uid >= earlier }

// Replaces reports whether uid is a later generation of earlier.
func Replaces(uid, earlier string) bool { return uid != earlier && Continues(uid, earlier) }

// Differ reports whether both identities are known, and not the same.
func Differ(a, b string) bool { return a != "" && b != "" && a != b }
