package bus

import (
	"context"
	"strings"
	"testing"
	"time"

	"convoy/internal/test/testenv"
)

func TestRedact(t *testing.T) {
	for text, want := range map[string]string{
		"nats://t0ken@host:4222":                          "nats://***@host:4222",
		"tls://user:pass@host":                            "tls://***@host",
		"nats://a:b@h1:1,nats://c:d@h2:2":                 "nats://***@h1:1,nats://***@h2:2",
		`dial "nats://u:p@ss/w@h": no route`:              `dial "nats://***@h": no route`,
		"nats://h1, ws://u:it's@h2 and mail to me@h3":     "nats://h1, ws://***@h2 and mail to me@h3",
		"nats://127.0.0.1:4222":                           "nats://127.0.0.1:4222",
		"no URL at all":                                   "no URL at all",
		"nats://user:p%40ss,w@[::1]:4222 is gone: ://x@y": "nats://***@[::1]:4222 is gone: ://***@y",
	} {
		if got := RedactCredentials(text); got != want {
			t.Errorf("Redact(%q) = %q, want %q", text, got, want)
		}
	}
}

// TestDialTellsNoSecret: whatever is wrong with a list of URLs, no part of a user,
// password or token is in the error.
func TestDialTellsNoSecret(t *testing.T) {
	closed := testenv.ReserveAddress(t)
	for _, urls := range [][]string{
		{"nats://s3cret@" + closed},
		{"s3cret@" + closed},
		{"nats://me:s3cret@" + closed, "nats://s3cret@" + closed},
		{"nats://me:s3cret", "more@" + closed}, // a comma in a password, cut by a flag
		{"nats://me:s3cret with spaces@" + closed},
		{"nats://me:s3cret%zz@" + closed},
		{"nats://me:s3cret@127.0.0.1:port"},
	} {
		n, err := Dial(context.Background(), Options{URLs: urls, DialTimeout: 50 * time.Millisecond})
		if err == nil {
			closeTransport(t, n)
			t.Fatalf("%q: connected to a server that is not there", urls)
		}
		if strings.Contains(err.Error(), "s3cret") || strings.Contains(err.Error(), "more@") {
			t.Errorf("%q: the error tells the secret: %v", urls, err)
		}
	}
}
