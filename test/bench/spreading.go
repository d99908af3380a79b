package main

import (
	"context"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"time"

	"github.com/prometheus/common/expfmt"
	"github.com/prometheus/common/model"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cluster/metrics"
	"convoy/internal/data/core"
	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/ports"
	"convoy/internal/system/sleep"
)

func spreadingPart() part {
	return part{
		name: "spreading", subjects: []string{"start", "join"}, measure: spreading,
		columns: append(labels("case", "workers"), figure("busiest coordinator: state, MB", metrics.LabelTrainState), figure("features", metrics.LabelCachedFeatures),
			figure("both", "both"), ratio("÷ with 8 workers", "both", "fewest"), figure("all coordinators", "all")),
	}
}

const (
	// spreadJob has 4.3 MB of parameters, and 4.5 MB of features for its images.
	spreadJob = `model:
  layers:
    - {type: conv, out: 64, kernel: 8, stride: 8}
    - {type: relu}
    - {type: conv, out: 1024, kernel: 4, stride: 4}
    - {type: relu}
    - {type: gap}
    - {type: linear, out: 2}
data: {name: noise, dir: .}
batch: 128
micro_batches: 64
simulate_compute_ms: 1
`
	spreadImages = 1024
	// startJob trains a head on shared features, which few workers keep doing. Then all train all layers.
	startJob, headSteps = spreadJob + "epochs: 10\nstages: [{epochs: 8, freeze: backbone}, {}]\n", 8 * (spreadImages/128 + 1)
	// joinJob runs on firstWorkers when the others start. It caches no features.
	joinJob, firstWorkers = spreadJob + "epochs: 100\nstages: [{freeze: backbone}]\naugment: {shift: 4}\n", 4
	// The speeds keep the traffic of gradients low, for which all workers share two cores.
	startSpeed, joinSpeed = "speed:10ms:2s:0s", "speed:200ms:1s:0s"
)

// spreading counts the bytes of state and features that coordinators send until all workers can compute.
func spreading(ctx context.Context, m *machine, subject string) (rows []row, err error) {
	set, err := core.Import(data.Manifest{Name: "noise", Classes: 2, Channels: 3, Height: 128, Width: 128}, noise{1, spreadImages}, noise{0, 64})
	if err != nil {
		return nil, err
	}
	var turns []func() error
	for _, workers := range []int{8, 64} {
		r := newRow(subject, workers)
		rows, turns = append(rows, r), append(turns, func() error { return spreadOnce(ctx, set, workers, subject == "join", r) })
	}
	err = m.inTurn(turns...)
	rows[1].add("fewest", rows[0].Figures["both"]...)
	return rows, err
}

func spreadOnce(ctx context.Context, set *data.Set, workers int, join bool, r row) (err error) {
	pages := map[string]string{} // the address of each coordinator's metrics
	for _, name := range []string{"r1", "r2", "r3"} {
		if pages[name], err = ports.Reserve(); err != nil {
			return err
		}
	}
	file, speed, first, until := startJob, startSpeed, workers, headSteps
	if join {
		file, speed, first, until = joinJob, joinSpeed, firstWorkers, 1
	}
	c, err := local.Start(ctx, local.Options{Replicas: len(pages), Workers: first, Coordinator: coordinator, Worker: worker, Environment: func(name string) []string {
		return []string{failpoint.Variable + "=" + speed, "CONVOY_METRICS_LISTEN=" + pages[name]}
	}})
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	_, err = submit(ctx, c.Client(), client.Submission{File: []byte(file), Data: set})
	if err == nil {
		err = awaitStates(ctx, c.Client(), until, first)
	}
	for n := first; n < workers && err == nil; n++ {
		_, err = c.AddWorker()
	}
	if err == nil {
		err = awaitStates(ctx, c.Client(), until, workers)
	}
	if err != nil {
		return err
	}
	return addSent(pages, r)
}

// awaitStates waits until so many workers have the state of a step, or a later one.
func awaitStates(ctx context.Context, c *client.Client, step, workers int) error {
	ctx, cancel := context.WithTimeout(ctx, 3*time.Minute)
	defer cancel()
	ready := 0
	for sleep.For(ctx, 200*time.Millisecond) {
		cluster, _ := c.Cluster(ctx) // so many processes can starve the coordinators for a while
		ready = len(slices.DeleteFunc(cluster.GetWorkers(), func(w *api.WorkerStatus) bool { return w.Step < uint64(step) }))
		if ready == workers {
			return nil
		}
	}
	return fmt.Errorf("%d of %d workers have reached step %d: %w", ready, workers, step, ctx.Err())
}

// addSent adds the figures of the busiest coordinator to a row.
func addSent(pages map[string]string, r row) error {
	var busiest map[string]float64
	all := 0.0
	for _, address := range pages {
		sent, err := sentMB(address)
		if err != nil {
			return err
		}
		sent["both"] = sent[metrics.LabelTrainState] + sent[metrics.LabelCachedFeatures]
		all += sent["both"]
		if sent["both"] > busiest["both"] {
			busiest = sent
		}
	}
	if busiest == nil {
		return errors.New("no coordinator counts what it sends: an earlier release can be measured only as the workers")
	}
	for _, figure := range []string{metrics.LabelTrainState, metrics.LabelCachedFeatures, "both"} {
		r.add(figure, busiest[figure])
	}
	r.add("all", all)
	return nil
}

// sentMB reads convoy_sent_bytes_total from a coordinator, by its label.
func sentMB(address string) (_ map[string]float64, err error) {
	page, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}, Timeout: time.Minute}).Get("http://" + address + "/metrics")
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, page.Body.Close()) }()
	parser := expfmt.NewTextParser(model.UTF8Validation)
	families, err := parser.TextToMetricFamilies(page.Body)
	sent := map[string]float64{}
	for _, m := range families["convoy_sent_bytes_total"].GetMetric() {
		sent[m.Label[0].GetValue()] = m.Counter.GetValue() / 1e6
	}
	return sent, err
}
