package stories

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/state"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/models"
	"convoy/test/clustertest"
	"convoy/worker"
)

// longEpochs outlast every story. The jobs are cancelled when they have shown enough.
const longEpochs = 300

// TestWorkersAddWithOneHash: workers that add the sums reach the states of one process, also
// after the loss of an owner and of the leader. One of the clusters has keys.
func TestWorkersAddWithOneHash(t *testing.T) {
	skip.Under(t, skip.Race, "it is about bits")
	t.Parallel()
	for _, wire := range []string{"fp32", "bf16"} {
		t.Run(wire, func(t *testing.T) {
			skip.Case(t, wire == "bf16")
			t.Parallel()
			file := clustertest.AllReduceJob(longEpochs) + "wire: " + wire + "\n"
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 3, Keys: wire == "bf16"})
			id := c.Submit(clustertest.OnWorkers(3, file), clustertest.Small())
			checkFactors(c, id)
			waitSums(c, id, "added by 3 workers")
			c.KillWorker("w2")
			waitSums(c, id, "added by 2 workers")
			c.Kill(c.Leader())
			waitSums(c, id, "added by 2 workers")
			compareWithOneProcess(c, id, file)
		})
	}
}

// TestAnUnreachableWorkerOwnsNothing: it computes, an owner passes its factors on, and the status
// says why.
func TestAnUnreachableWorkerOwnsNothing(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	for reason, change := range map[string]func(*clustertest.Cluster, *worker.Config){
		"w3 accepts no direct connections": func(_ *clustertest.Cluster, w *worker.Config) { w.ListenAddress = "" },
		"have no direct connection": func(c *clustertest.Cluster, w *worker.Config) {
			l := c.Listen("127.0.0.1:0") // never accepts; it stays open, so that no other test gets the port
			c.T.Cleanup(func() { c.Must(l.Close(), "close the port") })
			w.AdvertiseAddress = l.Addr().String()
		},
	} {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			file := clustertest.AllReduceJob(longEpochs)
			c := clustertest.Start(t, clustertest.Config{Replicas: 2, Workers: 2})
			odd := c.AddWorkerWith(func(w *worker.Config) { change(c, w) })
			id := c.Submit(clustertest.OnWorkers(3, file), clustertest.Small())
			waitSums(c, id, "added by 2 workers, but not by "+odd)
			waitSums(c, id, reason)
			c.WaitFor(id, func(s *api.JobStatus) bool { return s.WorkersUsed[odd] > 0 })
			compareWithOneProcess(c, id, file)
		})
	}
}

// A worker without an address may be on any machine, so the leader measures its link, also with keys.
func TestALinkIsMeasured(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 2, Workers: 1, Keys: true})
	far := c.AddWorkerWith(func(w *worker.Config) { w.ListenAddress = "" })
	id := c.Submit(clustertest.OnWorkers(2, clustertest.AllReduceJob(longEpochs)), clustertest.Small())
	c.WaitFor(id, func(s *api.JobStatus) bool {
		return slices.ContainsFunc(s.Timing.GetWorkers(), func(w *api.WorkerTiming) bool {
			return w.Worker == far && w.SendBandwidth > 0 && w.ReceiveBandwidth > 0
		})
	})
}

// checkFactors requires that a part of the job's gradient travels as factors.
func checkFactors(c *clustertest.Cluster, id string) {
	c.T.Helper()
	recipe, err := job.ParseRecipe([]byte(c.Status(id).Recipe))
	c.Must(err, "read the recipe")
	net, err := models.ForRecipe(recipe)
	c.Must(err, "build the network")
	if form := models.Zeros(net, state.NewJob(id, recipe).UpdateRule).Form(recipe.Batch); form.Sums == form.Params {
		c.T.Fatal("no layer sends factors")
	}
}

// waitSums waits until the job has made three steps while its status had text in its sums.
func waitSums(c *clustertest.Cluster, id, text string) {
	c.T.Helper()
	var first *api.JobStatus
	c.WaitFor(id, func(s *api.JobStatus) bool {
		if !strings.Contains(s.Sums, text) {
			first = nil
		} else if first == nil {
			first = s
		}
		return first != nil && s.Step >= first.Step+3
	})
}

// compareWithOneProcess cancels a job, and compares the chain and the state's digest of all
// its steps with those of one process.
func compareWithOneProcess(c *clustertest.Cluster, id, file string) {
	c.T.Helper()
	steps := max(c.Status(id).Step, 15) // beyond the short last batch of an epoch
	rows := func(c *clustertest.Cluster, id string) []*api.LedgerRow {
		c.WaitFor(id, func(s *api.JobStatus) bool { return s.Committed >= steps })
		c.Cancel(id)
		return c.Rows(id)[:steps]
	}
	got := rows(c, id)
	alone := clustertest.Start(c.T, clustertest.Config{Workers: 1})
	for i, want := range rows(alone, alone.Submit(file, clustertest.Small())) {
		if !bytes.Equal(got[i].Chain, want.Chain) || !bytes.Equal(got[i].StateDigest, want.StateDigest) {
			c.T.Fatalf("step %d: chain %x and digest %x, want %x and %x", i, got[i].Chain, got[i].StateDigest, want.Chain, want.StateDigest)
		}
	}
}
