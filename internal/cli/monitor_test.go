package cli

import (
	"os"
	"os/exec"
	"strings"
	"testing"
)

// TestCalmMonitor starts this test as a program: it is restarted once, as the same
// process with the same arguments, and keeps the user's settings.
func TestCalmMonitor(t *testing.T) {
	const child = "CONVOY_TEST_MONITOR"
	if os.Getenv(child) != "" {
		CalmMonitor()
		if _, err := os.Stdout.WriteString(os.Getenv(runtimeSettings) + "\n"); err != nil {
			t.Fatal(err)
		}
		return
	}
	for given, want := range map[string]string{
		"":                 "schedtrace=2147483647",
		"madvdontneed=1":   "madvdontneed=1,schedtrace=2147483647",
		"schedtrace=60000": "schedtrace=60000",
	} {
		c := exec.Command(os.Args[0], "-test.run=^TestCalmMonitor$")
		c.Env = append(os.Environ(), child+"=1", runtimeSettings+"="+given)
		out, err := c.Output()
		if first, _, _ := strings.Cut(string(out), "\n"); err != nil || first != want {
			t.Errorf("with %q: %q, %v; want %q", given, out, err, want)
		}
	}
}
