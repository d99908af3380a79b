package keys

import (
	"crypto/x509"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

// The fake clock stands still, so the new key is no younger than the list by its date.
func TestRevokingAName(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		a := must(Init(t.TempDir()))
		ring := must(a.Ring())
		ada := Identity{User, "ada"}
		handMade := func(id Identity, stamped bool) []*x509.Certificate {
			c := template(id, time.Hour)
			if !stamped { // as by an earlier release
				c.Subject.SerialNumber = ""
			}
			pair := must(newPair(c, a.root))
			return []*x509.Certificate{pair.Leaf}
		}
		expect := func(what string, chain []*x509.Certificate, want error) {
			if _, err := ring.Check(chain, User); !errors.Is(err, want) {
				t.Errorf("%s: %v, want %v", what, err, want)
			}
		}
		before, released, other, ended := handMade(ada, true), handMade(ada, false), handMade(Identity{User, "bob"}, true), false
		defer ring.Watch(before, func() { ended = true })()
		list := must(a.Revocation(NameSerial("ada")))
		must(0, ring.Revoke(list))
		expect("an older key", before, ErrRevoked)
		expect("a key of an earlier release", released, ErrRevoked)
		expect("another name", other, nil)
		if !ended {
			t.Error("the older key's connection stays open")
		}

		applicant := must(Apply(t.TempDir(), a.Pin()))
		der := must(applicant.Request())
		request := must(ParseRequest(der))
		der, _, err := ring.Issue(a.Issuer, ada, request)
		issued := must(parseChain([][]byte{must(der, err)}))
		expect("a key for a later token", issued, nil)
		time.Sleep(time.Millisecond)
		expect("a later hand-made key", handMade(ada, true), nil)
	})
}
