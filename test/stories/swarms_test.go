package stories

import (
	"context"
	"fmt"
	"regexp"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"

	"convoy/api"
	"convoy/internal/cluster/metrics"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/test/clustertest"
	"convoy/worker"
)

// total sums a metric over some processes.
func total(of map[string]*clustertest.Process, metric string) (sum float64) {
	line := regexp.MustCompile("(?m)^" + regexp.QuoteMeta(metric) + " (.*)$")
	for _, p := range of {
		if found := line.FindStringSubmatch(p.Scrape()); found != nil {
			value, _ := strconv.ParseFloat(found[1], 64) // the library wrote it
			sum += value
		}
	}
	return sum
}

func sent(c *clustertest.Cluster, what string) float64 {
	return total(c.Replicas, fmt.Sprintf("convoy_sent_bytes_total{what=%q}", what))
}

func passedOn(c *clustertest.Cluster) float64 {
	return total(c.Workers, "convoy_worker_passed_on_bytes_total")
}

// addClosedWorkers adds a worker without a port for peers, and one whose port never answers.
func addClosedWorkers(c *clustertest.Cluster) {
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.ListenAddress = "" })
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.AdvertiseAddress = testenv.ListenReserved(c.T).Addr().String() })
}

// TestWorkersPassTheStateOn: a cluster with keys starts a job whose state needs a swarm. Then a worker
// joins in a stage with slots.
func TestWorkersPassTheStateOn(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 4, Keys: true, Steady: true})
	addClosedWorkers(c)
	file := clustertest.AllReduceJob(3) + "stages: [{epochs: 1, freeze: backbone}, {}]\n"
	id := c.Submit(clustertest.OnWorkers(6, file), clustertest.Small())
	c.WaitStep(id, 1)
	if passedOn(c) == 0 || sent(c, metrics.LabelTrainState) == 0 {
		t.Errorf("coordinators sent %.0f bytes of the state, and workers %.0f", sent(c, metrics.LabelTrainState), passedOn(c))
	}
	c.WaitStep(id, 16)
	c.AddWorker()
	if got, want := c.WaitDone(id).Digest, clustertest.Alone(t, file); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	if wrong := total(c.Workers, "convoy_worker_wrong_pieces_total"); wrong > 0 {
		t.Errorf("%.0f pieces were wrong", wrong)
	}
}

// manyFeaturesJob has features that need a swarm: 24×6×6 floats for each image.
var manyFeaturesJob = strings.NewReplacer("{type: gap}", "{type: maxpool, kernel: 6}, {type: flatten}", "micro_batches: 2", "micro_batches: 8", "lr: 0.1", "lr: 0.001").Replace(frozenJob)

// TestWorkersPassFeaturesOn: once from a running pass, and once from the leader's disk.
func TestWorkersPassFeaturesOn(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	const workers, features = 8, (noiseTrain + noiseTest) * 24 * 6 * 6 * 4
	c, set := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: workers - 2, Keys: true, Steady: true}), noiseSet(t, 0)
	addClosedWorkers(c)
	for range 2 {
		file, before, passedBefore := clustertest.OnWorkers(workers, manyFeaturesJob), sent(c, metrics.LabelCachedFeatures), passedOn(c)
		if got, want := c.WaitDone(c.Submit(file, set)).Digest, plainDigest(t, manyFeaturesJob, set); got != want {
			t.Errorf("digest %s, want %s", got, want)
		}
		byLeader, byWorkers := (sent(c, metrics.LabelCachedFeatures)-before)/features, (passedOn(c)-passedBefore)/features
		t.Logf("the leader sent %.2f copies, and workers %.2f", byLeader, byWorkers)
		if byWorkers < 1 || byLeader+byWorkers < workers-1 {
			t.Errorf("the leader sent %.2f copies of the features, and workers %.2f", byLeader, byWorkers)
		}
	}
}

// TestKilledWhilePassingFeaturesOn kills a worker and the leader when half of the pass is done.
func TestKilledWhilePassingFeaturesOn(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c, p, set := clustertest.Start(t, clustertest.Config{Replicas: 3}), &tap{}, noiseSet(t, 0)
	var half atomic.Bool
	reached, killed := make(chan struct{}), make(chan struct{})
	p.after = func(reply any) {
		if r, is := reply.(*api.ShareFeaturesResponse); is && r.Swarm && r.Done > r.Total/2 && !half.Swap(true) {
			close(reached)
		}
	}
	p.before = func(ctx context.Context, _, method string) {
		if method == "ShareFeatures" && half.Load() {
			select {
			case <-killed:
			case <-ctx.Done():
			}
		}
	}
	p.addWorkers(c, 4)
	id := c.Submit(clustertest.OnWorkers(3, manyFeaturesJob), set)
	<-reached
	c.KillWorker("w1")
	c.Kill(c.Leader())
	close(killed)
	if got, want := c.WaitDone(id).Digest, plainDigest(t, manyFeaturesJob, set); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

func TestWorkersPassTheTeacherOn(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	s := newSchoolOf(t, strings.Replace(smallNetwork, "{type: gap}", "{type: gap}, {type: linear, out: 512}, {type: tanh}, {type: linear, out: 512}, {type: tanh}", 1))
	alone, j := uncached(t), s.student("workers.min=9")
	want := alone.WaitDone(submitStudent(alone, s.student())).Digest
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 9, Steady: true})
	if got := c.WaitDone(submitStudent(c, j)).Digest; got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	if byCoordinators, file := sent(c, metrics.LabelTeacherModel), float64(j.Recipe.Teacher.Loaded.Bytes); passedOn(c) == 0 || byCoordinators+passedOn(c) < 8*file {
		t.Errorf("of a file of %.0f bytes, coordinators sent %.0f and workers %.0f", file, byCoordinators, passedOn(c))
	}
}
