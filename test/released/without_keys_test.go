//go:build released

package released

import (
	"strings"
	"syscall"
	"testing"

	"convoy/internal/test/testenv"
	"convoy/keys"
)

// TestUpgradeWithoutKeys follows the guide for a cluster that the previous release ran without keys. It
// upgrades each process with --insecure while a job runs, and then restarts all of them without the flag.
func TestUpgradeWithoutKeys(t *testing.T) {
	t.Parallel()
	now, old := testenv.BuildPrograms(t), previous.build(t)
	r := newRolling(t)
	r.security = func(string) []string { return nil }
	r.startRelease(old)
	job := r.command(old.programs, "job", "submit", "job.yaml", "--set", "epochs=1000")
	r.goesOn(job, "before the upgrade")
	all := []string{"a", "w1", "b", "c", "w2"}
	r.security = func(id string) []string {
		if r.running[id] == nil { // a command
			return nil
		}
		return []string{"--insecure"}
	}
	for _, id := range all {
		r.upgrade(id)
		r.goesOn(job, "after the upgrade of "+id)
	}

	r.command(now, "job", "pause", job)
	for _, id := range all {
		must(t, r.running[id].Process.Signal(syscall.SIGTERM))
		must(t, r.running[id].Wait())
	}
	r.security = func(string) []string { return nil }
	for _, id := range all {
		r.start(id, now)
	}
	r.command(now, "job", "resume", job, "--timeout", "2m")
	r.goesOn(job, "with keys")
	r.command(now, "job", "cancel", job)
	r.command(now, "job", "verify", job)
	for _, stranger := range []said{
		ask(t, old.programs, "coordinator", r.dir, "job", "list", "--addr", r.addr["a"]),
		askWith(t, []string{keys.ConfigVariable + "=stranger"}, now, "coordinator", r.dir, "job", "list", "--addr", r.addr["a"]),
	} {
		if stranger.code == 0 || !strings.Contains(stranger.stderr, "needs a key") {
			t.Errorf("a client without the account's keys: exit code %d: %s", stranger.code, stranger.stderr)
		}
	}
}
