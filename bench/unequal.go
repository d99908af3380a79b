package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/sleep"
	"convoy/internal/text"
	"convoy/lab/local"
)

// mostSlowdown is how much longer a step may settle once a machine has joined.
const mostSlowdown = 1.1

const unequalBatch = 64

// unequalJob has gradients of 1.1 MB, and never ends.
var unequalJob = fmt.Sprintf("model: resnet20\ndata: {name: noise, dir: .}\nbatch: %d\nmicro_batches: 16\nepochs: 1000\n"+
	"simulate_compute_ms: 1\ncheckpoint: {every: 100000}\n", unequalBatch)

func unequalPart() part {
	return part{
		name: "unequal", subjects: []string{"resnet20"}, measure: unequal,
		columns: labels("seed", "coordinators", "workers: time for an example, Mbit/s up/down", "before, ms", "after", "after ÷ before", "settled after",
			"micro-batches", "summed by", "result"),
	}
}

// unequal adds a machine to a running job in each seeded cluster. It fails if that makes the step
// longer than mostSlowdown allows, or changes the job's ledger.
func unequal(ctx context.Context, m *machine, _ string) ([]row, error) {
	seeds, err := parseSeeds(m.seeds)
	if err != nil {
		return nil, err
	}
	if m.parallel < 1 {
		return nil, errors.New("--parallel: want at least one cluster")
	}
	set, err := data.Import(data.Manifest{Name: "noise", Classes: 2, Channels: 1, Height: 8, Width: 8}, noise{1, 64 * unequalBatch}, noise{2, 16})
	if err != nil {
		return nil, err
	}
	s := client.Submission{File: []byte(unequalJob), Data: set}
	want, err := expectedLedger(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("the job on one worker: %w", err)
	}
	rows, failures := make([]row, len(seeds)), make([]error, len(seeds))
	var clusters errgroup.Group
	clusters.SetLimit(m.parallel)
	for i, seed := range seeds {
		clusters.Go(func() error {
			rows[i], failures[i] = joinOne(ctx, seed, s, want)
			return nil
		})
		sleep.For(ctx, time.Second) // clusters need the cores while they start
	}
	return rows, errors.Join(append(failures, clusters.Wait())...)
}

// expectedLedger returns the rows of the job on one worker, for as many steps as the fastest fleets take.
func expectedLedger(ctx context.Context, s client.Submission) (_ []*api.LedgerRow, err error) {
	const steps = int(3 * mostSettling / idealStep)
	instant := failpoint.Variable + "=" + failpoint.Speed{Forward: 1, Training: 1}.Value()
	c, err := local.Start(ctx, local.Options{Workers: 1, Coordinator: coordinator, Worker: worker, Environment: func(string) []string { return []string{instant} }})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	status, err := submit(ctx, c.Client(), s)
	j := runningJob{client: c.Client(), id: status.GetJob()}
	for err == nil && len(j.rows) < steps {
		time.Sleep(100 * time.Millisecond)
		_, err = j.update(ctx)
	}
	return j.rows, err
}

// joinOne measures one seed, and prints its row. It keeps the logs if the seed fails.
func joinOne(ctx context.Context, seed int, s client.Submission, want []*api.LedgerRow) (row, error) {
	f := drawFleet(seed)
	var before, after pace
	dir, err := os.MkdirTemp("", fmt.Sprintf("unequal-%d-", seed))
	if err == nil {
		before, after, err = f.measure(ctx, dir, s, want)
	}
	if err == nil && after.ms > mostSlowdown*before.ms {
		err = errors.New("one more machine makes the step longer")
	}
	result := "ok"
	if err != nil && ctx.Err() == nil {
		result, err = "FAILED", fmt.Errorf("seed %d: %w; the logs are in %s", seed, err, dir)
	} else {
		err = errors.Join(err, os.RemoveAll(dir))
	}
	ms := func(p pace) string { return fmt.Sprintf("%.0f", p.ms) + text.If(!p.steady, ", unsteady") }
	r := newRow(seed, f.coordinators, f, ms(before), ms(after), fmt.Sprintf("%.2f", after.ms/before.ms), after.settled,
		before.shares+" → "+after.shares, before.sums+" → "+after.sums, result)
	progress("%s", strings.Join(r.Labels, " | "))
	return r, err
}

// measure trains on all workers but the last one, and then on all. It compares the ledger with want.
func (f fleet) measure(ctx context.Context, dir string, s client.Submission, want []*api.LedgerRow) (before, after pace, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*mostSettling)
	defer cancel()
	c, err := local.Start(ctx, local.Options{
		Replicas: f.coordinators, Workers: len(f.workers) - 1, Hosts: true, LinkOf: f.linkOf, Environment: f.environment,
		Coordinator: coordinator, Worker: worker, Dir: dir,
	})
	if err != nil {
		return before, after, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	status, err := submit(ctx, c.Client(), s)
	if err != nil {
		return before, after, err
	}
	j := runningJob{client: c.Client(), id: status.Job}
	if before, err = j.settle(ctx, math.Inf(1)); err != nil {
		return before, after, err
	}
	if _, err := c.AddWorker(); err != nil {
		return before, after, err
	}
	if err := c.WaitReady(ctx); err != nil {
		return before, after, err
	}
	after, err = j.settle(ctx, mostSlowdown*before.ms)
	return before, after, errors.Join(err, c.Fallen(), compareLedgers(j.rows, want))
}

// compareLedgers returns an error unless the steps that both have agree in their chains and state digests.
func compareLedgers(got, want []*api.LedgerRow) error {
	same := func(a, b *api.LedgerRow) bool {
		return bytes.Equal(a.Chain, b.Chain) && bytes.Equal(a.StateDigest, b.StateDigest)
	}
	if n := min(len(got), len(want)); !slices.EqualFunc(got[:n], want[:n], same) {
		return fmt.Errorf("the %d rows of the ledger differ from those of one worker", len(got))
	}
	return nil
}
