package stories

import (
	"fmt"
	"regexp"
	"strconv"
	"testing"

	"convoy/cluster/metrics"
	"convoy/internal/test/skip"
	"convoy/internal/test/testports"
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
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.Listen = "" })
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.Advertise = testports.Listen(c.T).Addr().String() })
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
	if passedOn(c) == 0 || sent(c, metrics.State) == 0 {
		t.Errorf("coordinators sent %.0f bytes of the state, and workers %.0f", sent(c, metrics.State), passedOn(c))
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
