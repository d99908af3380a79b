//go:build long

package workercmd

import (
	"os"
	"testing"

	"github.com/rogpeppe/go-internal/testscript"

	"convoy/internal/cluster/bus"
)

func TestMain(m *testing.M) {
	testscript.Main(m, map[string]func(){"worker": func() { os.Exit(Main()) }})
}

// TestScript runs testdata/script: what a user types and what comes back.
func TestScript(t *testing.T) {
	testscript.Run(t, testscript.Params{Dir: "testdata/script", RequireExplicitExec: true})
}

func TestWorkersShareTheCores(t *testing.T) {
	for _, c := range []struct{ threads, perMachine, want int }{{0, 1, 8}, {0, 2, 4}, {0, 3, 2}, {0, 9, 1}, {5, 2, 5}} {
		if got := (options{threads: c.threads, perMachine: c.perMachine}).threadsOn(8); got != c.want {
			t.Errorf("%+v: %d threads on 8 cores", c, got)
		}
	}
}

func TestDefaultIDIsAName(t *testing.T) {
	var first, second options
	first.generateID("lab-", "lab-")
	second.generateID("lab-", "lab-")
	if err := bus.CheckName(first.id); err != nil {
		t.Error(err)
	}
	if first.machine != "lab-" || second.machine != "lab-" {
		t.Errorf("two workers of one host have the machines %q and %q", first.machine, second.machine)
	}
}

func TestHostsThatShareAKeyFromAToken(t *testing.T) {
	dir := t.TempDir()
	start := func(host string, want keyOrigin) (stop func()) {
		t.Helper()
		origin, stop := claimKey(dir, host)
		if origin != want {
			t.Errorf("%s: the key's origin is %d, want %d", host, origin, want)
		}
		return stop
	}
	start("3f2a9c", ownTokenKey)()
	stopFirst := start("node1", ownTokenKey) // the same machine under a new name
	start("Node1", ownTokenKey)()            // a second worker there
	start("node2", sharedTokenKey)()
	stopFirst()
	stopOther := start("node2", sharedTokenKey) // after a reboot of both, it starts first
	start("node1", ownTokenKey)()
	stopOther()
}
