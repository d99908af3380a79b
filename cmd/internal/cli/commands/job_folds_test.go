package commands

import (
	"bytes"
	"context"
	"os"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/coordinator"
	"convoy/internal/runs"
	"convoy/internal/system/failpoint"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/text"
	"convoy/job"
	"convoy/test/clustertest"
)

// holdFold keeps the second fold of a job from computing, until release is called.
func holdFold(id string) (release func()) {
	released := make(chan struct{})
	remove := failpoint.OnStep(job.FoldID(id, 1), func(ctx context.Context, step int) {
		if step > 2 {
			select {
			case <-released:
			case <-ctx.Done():
			}
		}
	})
	return func() {
		remove()
		close(released)
	}
}

// TestACrossValidationIsOneJob follows one through a pause, the deletion of its data, another leader, a
// restore and its own deletion.
func TestACrossValidationIsOneJob(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	writeShades(t, "set", 20)
	must(t, os.WriteFile("job.yaml", []byte(smallNetwork+"name: cv\ndata: {dir: set, folds: 2}\nepochs: 4\nbatch: 4"), 0o644))
	local, _ := trained(t, "train", "--job", "job.yaml", "--out", "local", "-o", "json")
	c := clustertest.Start(t, clustertest.Config{Replicas: 3})
	at := " --addr " + c.Addresses()
	id := strings.TrimSpace(command(t, strings.Fields("job submit job.yaml"+at)...))
	release := holdFold(id)
	for range 3 {
		c.AddWorker()
	}

	c.WaitFor(id, func(s *api.JobStatus) bool {
		return s.Committed == s.Steps && strings.Contains(s.Reason, "1 of 2 folds")
	})
	if list := wantAll(t, 0, "job list --where phase=running"+at, id); strings.Contains(list, "fold1") || strings.Contains(list, "fold2") {
		t.Errorf("the list has the folds:\n%s", list)
	}
	wantAll(t, 0, "job list --where job="+id+"*"+at, id+"-fold2")
	wantAll(t, 1, "data delete set --yes"+at, "job "+id+" needs")
	wantAll(t, 1, "job delete "+id+"-fold1"+at, "is a fold of job "+id)
	wantAll(t, 0, "job pause "+id+at, "is paused")
	if s := c.Status(job.FoldID(id, 1)); s.Phase != api.Phase_PHASE_PAUSED || s.FoldOf != id {
		t.Errorf("a fold of the paused job: %v", s)
	}
	release()
	wantAll(t, 0, "job resume "+id+at, id)
	if done := c.WaitDone(id); done.Digest != local.Digest || done.CrossValidation.GetAccuracy() != local.CrossValidation.Accuracy {
		t.Errorf("the job has finished as %v, and the run as %+v", done, local)
	}

	wantAll(t, 0, "data delete set --yes"+at, "set-fold-1", "set-fold-2")
	wantAll(t, 0, "data list"+at, "0 data sets, ")
	c.Eventually("all coordinators have removed the data", func(ctx context.Context) bool {
		_, err := c.Client.Manifest(ctx, decode[job.Recipe](t, string(local.Recipe)).Data)
		return err != nil
	})
	c.Kill(c.Leader())
	wantResult(t, id, at, local)
	command(t, strings.Fields("cluster backup backup.tar"+at)...)
	wantAll(t, 0, "job delete "+id+at, "deleted 3 jobs")
	wantJobs(t, c, 0)

	dir := t.TempDir()
	_, err := coordinator.RestoreBackup(t.Context(), bytes.NewReader(contentOf(t, "backup.tar")), dir, false)
	must(t, err)
	restored := begin(t, coordinator.Config{ID: "new", Cluster: clustertest.Name, Dir: dir, Embedded: &embedded.Options{Port: testenv.ReservePort(t)}}, listeners(t))
	defer func() {
		restored.stop()
		must(t, <-restored.err)
	}()
	wantResult(t, id, " --addr "+restored.Addr(), local)
}

// wantResult checks that a cluster gives the figures and the calibrated model of the run "local".
func wantResult(t *testing.T, id, at string, local runs.Result) {
	t.Helper()
	accuracy := text.Percent(local.CrossValidation.Accuracy)
	wantAll(t, 0, "job status "+id+at, "pooled accuracy", accuracy)
	wantAll(t, 0, "job list --where pooled_accuracy>=0"+at, "POOLED ACCURACY", accuracy)
	if table := wantAll(t, 0, "job compare local "+id+at, "pooled accuracy", "interval"); strings.Count(table, accuracy) < 2 {
		t.Errorf("want %s twice:\n%s", accuracy, table)
	}
	wantAll(t, 0, "model predict "+id+" set/dark/0.pgm -o csv"+at, "unfamiliar,distance")
	wantAll(t, 0, "job model "+id+" -o m.safetensors --overwrite"+at, "the labels that may be wrong: ")
	if !bytes.Equal(contentOf(t, "m.safetensors"), contentOf(t, local.ModelFile)) {
		t.Error("the calibrated model is not that of train")
	}
}

func TestACancelledCrossValidationLeavesNothing(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	writeShades(t, "set", 6)
	c := clustertest.Start(t, clustertest.Config{Replicas: 2})
	at := " --addr " + c.Addresses()
	id := strings.TrimSpace(command(t, strings.Fields("job submit --model lenet-relu --data set --folds 3"+at)...))
	wantAll(t, 0, "job cancel "+id+at, "is cancelled")
	wantAll(t, 0, "job delete "+id+at, "deleted 4 jobs")
	wantAll(t, 0, "data list"+at, "1 data set, ")
}
