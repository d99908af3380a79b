package cli

import (
	"strings"
	"testing"

	"convoy/keys"
)

func TestOnlyLoopbackUsesTheAccountsKeys(t *testing.T) {
	t.Setenv(keys.ConfigVariable, t.TempDir())
	id := keys.Identity{Role: keys.Worker, Name: "w"}
	for address, free := range map[string]bool{
		"": true, "127.0.0.1:7070": true, "127.0.0.2,localhost": true, "[::1]:1": true, "::1": true, "nats://u:secret@127.0.0.1:1": true,
		":7070": false, "0.0.0.0:1": false, "[::]:1": false, "127.0.0.1,192.0.2.1": false, "tls://secret@192.0.2.1": false, "[2001:db8::1]": false,
	} {
		if ring, err := (Security{}).Open(id, address); (err == nil) != free || ring.IsLocal() != free || err != nil && strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: %v", address, err)
		}
		if ring, err := WithoutKeys().Open(id, address); ring != nil || err != nil {
			t.Errorf("%q with --insecure: %v", address, err)
		}
	}
}
