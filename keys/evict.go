package keys

import (
	"crypto/sha256"
	"crypto/x509"
	"math/big"
	"strconv"
	"time"
)

// NameSerial returns the number that stands for a name in Issuer.Revocation. It revokes all keys
// with that name that are older than the list, also those whose serial numbers are unknown. That
// compares the clocks of two machines, so a list should have the known serial numbers too.
func NameSerial(name string) []byte {
	sum := sha256.Sum256([]byte("Convoy name 1\x00" + name))
	sum[0] = 0x40 | sum[0]&0x3f // as in Request.Serial
	return sum[:16]
}

// evicted returns when a name was last revoked, or the zero time. The caller holds the lock.
func (r *Ring) evicted(name string) time.Time {
	return r.revoked[new(big.Int).SetBytes(NameSerial(name)).String()]
}

// Issue is Issuer.Issue for a name that may have been revoked. The new key counts as younger than
// that revocation, whatever the clocks say.
func (r *Ring) Issue(i Issuer, id Identity, request Request) (certificate, renewer []byte, err error) {
	r.mu.Lock()
	evicted := r.evicted(id.Name)
	r.mu.Unlock()
	return i.issueAfter(evicted, id, request)
}

// stamp is the subject's serial number of a certificate that is made at a time. X.509's own dates
// have only whole seconds, and a key may be made just before or after its name is revoked.
func stamp(t time.Time) string { return strconv.FormatInt(t.UnixNano(), 10) }

// made returns when a certificate was made. Those of earlier releases have no stamp.
func made(c *x509.Certificate) time.Time {
	if nanos, err := strconv.ParseInt(c.Subject.SerialNumber, 10, 64); err == nil {
		return time.Unix(0, nanos)
	}
	return c.NotBefore.Add(backdate)
}

// dateOf returns when Issuer.Revocation made a list.
func dateOf(list *x509.RevocationList) time.Time {
	if list.Number == nil {
		return list.ThisUpdate
	}
	return time.Unix(0, list.Number.Int64())
}
