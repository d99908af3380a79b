//go:build faults

package chaos

import (
	"context"
	"fmt"
	"strings"
	"testing"

	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/test/clustertest"
)

// The tests of this file are `make faults`: they take minutes.

// TestFaultsTable runs the small job with so many workers and so many faults: one
// digest, and no step lost.
func TestFaultsTable(t *testing.T) {
	want := clustertest.Alone(t, smallJob)
	for _, workers := range []int{1, 2, 3, 5, 8} {
		for _, faults := range []int{0, 1, 10} {
			t.Run(fmt.Sprintf("%d workers %d faults", workers, faults), func(t *testing.T) {
				table(t, workers, faults, want)
			})
		}
	}
}

func table(t *testing.T, workers, times int, want string) {
	o := Options{
		Cluster: cluster(t, 3, workers), Job: client.Submission{File: []byte(smallJob), Data: clustertest.Small()},
		Notify: func(text string) { t.Log(text) }, Seed: uint64(100*workers + times),
	}
	var kinds []Kind
	for i := range times {
		kinds = append(kinds, Kinds[(workers+3*i)%len(Kinds)])
	}
	r := newReport(o)
	m := newMessageFaults(o.Seed)
	got, err := o.run(whileStepping(t, m.progress), m, func(ctx context.Context, c *local.Cluster, job string) error {
		if times == 0 {
			return nil
		}
		s, err := c.Client().Status(ctx, job)
		if err != nil {
			return err
		}
		faults, err := schedule(o.Seed, kinds, 1, int(s.GetSteps()))
		if err != nil {
			return err
		}
		in := &injector{ctx: ctx, cluster: c, job: job, messages: m, progress: m.progress, replicas: 3, notify: o.Notify, report: &r}
		return in.run(faults)
	})
	if err != nil {
		t.Fatal(err)
	}
	if got.status.GetDigest() != want {
		t.Errorf("digest %s, in one process %s", got.status.GetDigest(), want)
	}
	if n := lost(got.rows, got.status.GetSteps()); n > 0 {
		t.Errorf("%d steps are lost", n)
	}
	if len(r.Timeline) != times {
		t.Errorf("%d faults struck, want %d", len(r.Timeline), times)
	}
	moved := reassigned(got.rows)
	if workers > 1 && times == 10 && moved == 0 {
		t.Error("the ledger shows no block that was given to another worker")
	}
	t.Logf("%d steps in %.1f s, %d shared out anew, digest %s", got.status.GetSteps(), seconds(got.status), moved, got.status.GetDigest())
}

// TestFaultsWhileWorkersAdd injects each fault while workers add the sums. Pauses strike
// three times, so that each role has its turn.
func TestFaultsWhileWorkersAdd(t *testing.T) {
	file := clustertest.AllReduceJob(30)
	o := Options{
		Cluster: cluster(t, 3, 3), Job: client.Submission{File: []byte(clustertest.OnWorkers(3, file)), Data: clustertest.Small()},
		Kinds: All, Times: 1, Notify: func(text string) { t.Log(text) },
	}
	faults := []fault{{kind: KillOwner, nth: 1}, {kind: Pause, nth: 1}, {kind: Pause, nth: 2}}
	for _, k := range All {
		faults = append(faults, fault{kind: k})
	}
	alone := clustertest.Start(t, clustertest.Config{Workers: 1})
	done := alone.WaitDone(alone.Submit(file, o.Job.Data))
	reference := outcome{status: done, rows: alone.Rows(done.Job), progress: newProgress()}
	r := newReport(o)
	r.reference(reference)
	if err := o.disturbed(t.Context(), faults, reference, &r); err != nil {
		t.Fatal(err)
	}
	if !r.Passed || len(r.Timeline) != len(faults) {
		t.Errorf("%d of %d faults struck: %q", len(r.Timeline), len(faults), r.Problems)
	}
}

func TestFaultsOfOwnersNeedALargeGradient(t *testing.T) {
	_, err := Run(t.Context(), Options{
		Cluster: cluster(t, 1, 2), Job: client.Submission{File: []byte(clustertest.Job(1, 1)), Data: clustertest.Small()}, Kinds: []Kind{KillOwner},
	})
	if err == nil || !strings.Contains(err.Error(), "added by the leader: use a larger network") {
		t.Errorf("owners of LeNet on two workers: %v", err)
	}
}

// TestEveryCrash ends processes at each failpoint in turn.
func TestEveryCrash(t *testing.T) {
	for _, points := range [][]failpoint.Point{failpoint.Coordinators, failpoint.Workers, failpoint.Owners} {
		for _, p := range points {
			t.Run(string(p), func(t *testing.T) { crash(t, p) })
		}
	}
}
