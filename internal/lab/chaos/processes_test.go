//go:build long

package chaos

import (
	"path/filepath"
	"testing"

	"convoy/client"
	"convoy/internal/lab/local"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/test/clustertest"
)

// TestChaos runs kinds of faults once, on real processes with keys; `make faults` has them
// all.
func TestChaos(t *testing.T) {
	skip.Long(t)
	passes(t, "batch: 500", []Kind{KillLeader, KillWorker, Partition, Corrupt}, 1)
}

// TestLostDisks deletes the folder of the leader, and then that of a follower.
func TestLostDisks(t *testing.T) {
	skip.Large(t)
	passes(t, "batch: 25", []Kind{LoseDisk}, 2)
}

func passes(t *testing.T, batch string, kinds []Kind, times int) {
	dir := testenv.BuildPrograms(t)
	ctx, moved := testenv.PatientContext(t)
	r, err := Run(ctx, Options{
		Cluster: local.Options{
			Replicas: 3, Workers: 3,
			Coordinator: filepath.Join(dir, "coordinator"), Worker: filepath.Join(dir, "worker"),
			Environment: func(string) []string { moved(); return nil }, // a process starts
		},
		Job:   client.Submission{File: []byte("model: " + clustertest.Network + "\ndata: digits\nepochs: 1\n" + batch)},
		Kinds: kinds, Times: times, Seed: 3,
		Notify: func(text string) {
			moved()
			t.Log(text)
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	if !r.Passed {
		t.Errorf("failed: %q\n%+v", r.Problems, r.Timeline)
	}
}
