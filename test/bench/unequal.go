package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
	"convoy/internal/system/failpoint"
	"convoy/internal/system/sleep"
)

// mostSlowdown is how much longer a step may settle once a machine has joined.
const mostSlowdown = 1.1

const unequalBatch, unequalMicroBatches = 64, 16

// unequalJob has gradients of 1.1 MB, and never ends.
var unequalJob = fmt.Sprintf("model: resnet20\ndata: {name: noise, dir: .}\nbatch: %d\nmicro_batches: %d\nepochs: 1000\n"+
	"simulate_compute_ms: 1\ncheckpoint: {every: 100000}\n", unequalBatch, unequalMicroBatches)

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
	return m.eachSeed(ctx, "1-30", joinOne)
}

// A seededRun is one seed's cluster.
type seededRun struct {
	seed int
	dir  string // for its logs
	job  client.Submission
	want []*api.LedgerRow // the job's ledger on one worker
}

// A seededStudy measures one seed. It returns a row without the last column, even with an error.
type seededStudy func(context.Context, seededRun) (row, error)

// eachSeed runs a study for --seeds, or else for its usual seeds, with --parallel clusters at a time.
func (m *machine) eachSeed(ctx context.Context, usual string, study seededStudy) ([]row, error) {
	seeds, err := parseSeeds(cmp.Or(m.seeds, usual))
	if err != nil {
		return nil, err
	}
	if m.parallel < 1 {
		return nil, errors.New("--parallel: want at least one cluster")
	}
	set, err := core.Import(data.Manifest{Name: "noise", Classes: 2, Channels: 1, Height: 8, Width: 8}, noise{1, 64 * unequalBatch}, noise{2, 16})
	if err != nil {
		return nil, err
	}
	s := client.Submission{File: []byte(unequalJob), Data: set}
	want, err := expectedLedger(ctx, s)
	if err != nil {
		return nil, fmt.Errorf("the job on one worker: %w", err)
	}
	dir, err := os.MkdirTemp("", "bench-seeds-")
	if err != nil {
		return nil, err
	}
	rows, failures := make([]row, len(seeds)), make([]error, len(seeds))
	var clusters errgroup.Group
	clusters.SetLimit(m.parallel)
	for i, seed := range seeds {
		clusters.Go(func() error {
			rows[i], failures[i] = study.report(ctx, seededRun{seed, filepath.Join(dir, fmt.Sprint(i+1, "-seed-", seed)), s, want})
			return nil
		})
		sleep.For(ctx, time.Second) // clusters need the cores while they start
	}
	err = clusters.Wait()
	if err = errors.Join(append(failures, err)...); err == nil {
		err = os.Remove(dir)
	}
	return rows, err
}

// expectedLedger returns the rows of the job on one worker, for as many steps as the fastest fleets take.
func expectedLedger(ctx context.Context, s client.Submission) (_ []*api.LedgerRow, err error) {
	const steps = int(3 * mostSettling / idealStep)
	instant := failpoint.Variable + "=" + failpoint.Speed{Forward: 1, Training: 1}.Value()
	c, err := local.Start(ctx, local.Options{Workers: 1, Insecure: true, Coordinator: coordinator, Worker: worker, Environment: func(string) []string { return []string{instant} }})
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	j, err := lab.Submit(ctx, c.Client(), s)
	if err != nil {
		return nil, err
	}
	return j.AwaitRows(ctx, steps)
}

// report measures one seed, and prints its row with the result. It keeps the logs if the seed fails.
func (study seededStudy) report(ctx context.Context, run seededRun) (row, error) {
	r, err := study(ctx, run)
	var result string
	switch {
	case err == nil:
		result, err = "ok", os.RemoveAll(run.dir)
	case ctx.Err() != nil:
		result, err = "interrupted", errors.Join(err, os.RemoveAll(run.dir))
	default:
		result, err = "FAILED", fmt.Errorf("seed %d: %w; the logs are in %s", run.seed, err, run.dir)
	}
	r.Labels = append(r.Labels, result)
	progress("%s", strings.Join(r.Labels, " | "))
	return r, err
}

// joinOne is the study of unequal.
func joinOne(ctx context.Context, run seededRun) (row, error) {
	f := drawFleet(run.seed)
	before, after, err := f.measure(ctx, run)
	if err == nil && after.ms > mostSlowdown*before.ms {
		err = errors.New("one more machine makes the step longer")
	}
	return newRow(run.seed, f.coordinators, f, before.milliseconds(), after.milliseconds(), fmt.Sprintf("%.2f", after.ms/before.ms), after.settled,
		before.shares+" → "+after.shares, before.sums+" → "+after.sums), err
}

// measure trains on all workers but the last one, and then on all. It compares the ledger with one worker's.
func (f fleet) measure(ctx context.Context, run seededRun) (before, after pace, err error) {
	ctx, cancel := context.WithTimeout(ctx, 4*mostSettling)
	defer cancel()
	c, err := local.Start(ctx, local.Options{
		Replicas: f.coordinators, Workers: len(f.workers) - 1, Hosts: true, LinkOf: f.linkOf, Environment: f.environment,
		Coordinator: coordinator, Worker: worker, Dir: run.dir,
	})
	if err != nil {
		return before, after, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	j, err := lab.Submit(ctx, c.Client(), run.job)
	if err != nil {
		return before, after, err
	}
	if before, err = settle(ctx, j, math.Inf(1)); err != nil {
		return before, after, err
	}
	if _, err := c.AddWorker(); err != nil {
		return before, after, err
	}
	if err := c.WaitReady(ctx); err != nil {
		return before, after, err
	}
	after, err = settle(ctx, j, mostSlowdown*before.ms)
	return before, after, errors.Join(err, c.Fallen(), compareLedgers(j.Rows, run.want))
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

// noise has n random images in two classes.
type noise struct{ seed, n int }

func (s noise) Len() int { return s.n }

func (s noise) Example(i int, pixels []byte) int {
	r := rand.NewPCG(uint64(s.seed), uint64(i))
	for at := 0; at < len(pixels); at += 8 {
		binary.LittleEndian.PutUint64(pixels[at:], r.Uint64())
	}
	return i % 2
}
