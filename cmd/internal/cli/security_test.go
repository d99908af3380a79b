package cli

import (
	"strings"
	"testing"

	"convoy/keys"
)

func TestOnlyLoopbackNeedsNoKeys(t *testing.T) {
	for address, free := range map[string]bool{
		"": true, "127.0.0.1:7070": true, "127.0.0.2,localhost": true, "[::1]:1": true, "::1": true, "nats://u:secret@127.0.0.1:1": true,
		":7070": false, "0.0.0.0:1": false, "[::]:1": false, "127.0.0.1,192.0.2.1": false, "tls://secret@192.0.2.1": false, "[2001:db8::1]": false,
	} {
		if _, err := (Security{}).Open(keys.Worker, address); (err == nil) != free || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", address, err)
		}
		if _, err := (Security{insecure: true}).Open(keys.Worker, address); err != nil {
			t.Errorf("%q with --insecure: %v", address, err)
		}
	}
}
