//go:build released

package released

import (
	"maps"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/test/testenv"
)

// TestTokensAfterAnUpgrade upgrades a release's cluster, whose authority is offline, while a job
// runs. Then a worker and a coordinator join it with tokens. Since release 4, the release has enabled
// them and created the worker's.
func TestTokensAfterAnUpgrade(t *testing.T) { since(t, 3, live(testTokensAfterAnUpgrade)) }

func testTokensAfterAnUpgrade(t *testing.T, old *built) {
	now, r := testenv.BuildPrograms(t), startRolling(t, old, true)
	job := r.command(old.programs, "job", "submit", "job.yaml", "--set", "epochs=1000")
	enable := func(bin string) said {
		return ask(t, bin, "coordinator", r.dir, "token", "enable", "keys", "--addr", r.addr["a"])
	}
	// invite enables tokens, and returns the command of a new worker.
	invite := func(bin string) []string {
		r.await("version 4 of the log", func() bool { return enable(bin).code == 0 })
		return strings.Fields(r.command(bin, "token", "create", "--advertise", r.addr["b"]))
	}
	var join []string
	if old.number >= 4 {
		join = invite(old.programs)
	}
	for _, id := range []string{"a", "b"} {
		r.upgrade(id)
		r.goesOn(job, "after the upgrade of "+id)
	}
	r.lead("a")
	if join == nil {
		if s := enable(now); s.code == 0 || !strings.Contains(s.stderr, "earlier release") {
			t.Fatalf("tokens while c would ignore them: %+v", s)
		}
	}
	r.upgrade("c")
	if join == nil {
		join = invite(now)
	}
	r.goesOn(job, "after the upgrade")

	dir := &cluster{dir: r.dir}
	line := strings.Fields(r.command(now, "token", "create", "--role", "coordinator"))
	dir.process(t, now, line[0], append(line[1:], "--id", "d", "--store", "d", "--http", "off", "--listen", testenv.ReserveAddress(t), "--worker", "--threads", "1")...)
	r.await("the vote of d", func() bool {
		return slices.ContainsFunc(r.cluster().Replicas, func(c *api.ReplicaStatus) bool { return c.Id == "d" && c.Stage == "voter" })
	})
	r.lead("d")
	r.goesOn(job, "while d leads")
	for _, id := range []string{"w1", "w2"} {
		must(t, r.running[id].Process.Kill())
	}
	r.await("a step by the worker of d", func() bool { return r.job(job).WorkersUsed["d-worker"] > 0 })
	r.command(now, "job", "cancel", job)

	dir.environment = []string{"CONVOY_CONFIG=config"}
	dir.process(t, now, join[0], append(join[1:], "--threads", "1", "--cache", "joined")...)
	short := []string{"job.yaml", "--set", "batch=2000", "--set", "workers.min=2"}
	want := parse(t, succeed(t, old.programs, "coordinator", r.dir, append([]string{"train", "--workers", "2", "--out", "alone", "--no-progress", "-o", "json", "--job"}, short...)...))
	next := r.command(now, append([]string{"job", "submit"}, short...)...)
	r.command(now, "job", "watch", next)
	if got := r.job(next); got.Digest != want.Digest || got.Digest == "" || len(got.WorkersUsed) != 2 {
		t.Errorf("digest %s by %v, the release gives %s", got.Digest, slices.Sorted(maps.Keys(got.WorkersUsed)), want.Digest)
	}
}
