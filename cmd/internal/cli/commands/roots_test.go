package commands

import (
	"crypto/x509"
	"os"
	"os/exec"
	"runtime"
	"testing"
)

// The image has no certificates. A process reads the system's only once, hence the second one.
func TestRootsWithoutTheSystems(t *testing.T) {
	if runtime.GOOS != "linux" {
		t.Skip("only Linux keeps them in files")
	}
	if os.Getenv("SSL_CERT_FILE") != os.DevNull {
		again := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
		again.Env = append(os.Environ(), "SSL_CERT_FILE="+os.DevNull, "SSL_CERT_DIR="+t.TempDir())
		if out, err := again.CombinedOutput(); err != nil {
			t.Fatalf("%v\n%s", err, out)
		}
	} else if pool, err := x509.SystemCertPool(); err != nil || pool.Equal(x509.NewCertPool()) {
		t.Fatalf("there is no root certificate: %v", err)
	}
}
