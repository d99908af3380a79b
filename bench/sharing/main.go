// Sharing measures eight LeNet jobs on a cluster of processes with two workers of one thread:
// side by side, one after another, with urgent jobs between them, and with faults. Run it after
// `make build`. docs/sharing.md has the results.
package main

import (
	"context"
	"crypto/rand"
	"errors"
	"flag"
	"fmt"
	"log"
	"strings"
	"time"

	"convoy/api"
	"convoy/bench/report"
	"convoy/client"
	"convoy/internal/lab/local"
)

var (
	replicas = flag.Int("coordinators", 3, "number of coordinators")
	turns    = flag.Int("turns", 3, "how often each time is measured")
	epochs   = flag.Int("epochs", 1, "of each job")
	batch    = flag.Int("batch", 256, "of each job")
)

const jobs = 8

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() (err error) {
	ctx, cancel := context.WithTimeout(context.Background(), time.Hour)
	defer cancel()
	c, err := local.Start(ctx, local.Options{Replicas: *replicas, Workers: 2, Coordinator: "bin/coordinator", Worker: "bin/worker"})
	if err != nil {
		return err
	}
	b := &bench{ctx: ctx, cluster: c, digests: map[string]string{}}
	b.together(func([]string) {}) // each worker draws the digits once
	b.times()
	b.priorities()
	b.faults()
	return errors.Join(b.err, c.Close())
}

// bench does nothing more after its first error.
type bench struct {
	ctx     context.Context
	cluster *local.Cluster
	digests map[string]string // by recipe
	err     error
}

func (b *bench) printf(format string, args ...any) {
	if b.err == nil {
		fmt.Printf(format+"\n", args...)
	}
}

func (b *bench) times() {
	var seconds, byOne, byBoth []float64
	for range *turns {
		one, side, both := b.inTurn("workers: {max: 1}"), b.together(func([]string) {}), b.inTurn("")
		seconds, byOne, byBoth = append(seconds, side), append(byOne, side/one), append(byBoth, side/both)
	}
	b.printf("side by side: %s s", report.Spread(seconds, 3))
	b.printf("÷ one after another on one worker: %s", report.Spread(byOne, 3))
	b.printf("÷ one after another on both workers: %s", report.Spread(byBoth, 3))
}

func (b *bench) priorities() {
	var seconds []float64
	b.together(func(ids []string) {
		for _, id := range ids[1:6] {
			b.await(id, 20)
			begun := time.Now()
			urgent := b.submit(0, "priority: 1")
			b.await(urgent, 1)
			seconds = append(seconds, time.Since(begun).Seconds())
			b.finish(urgent)
		}
	})
	b.printf("from the submission of a job with a higher priority to its first step: %s s", report.Spread(seconds, 3))
}

func (b *bench) faults() {
	took := b.together(func(ids []string) {
		b.await(ids[2], 50)
		b.err = errors.Join(b.err, b.cluster.Kill("w1"), b.cluster.Restart("w1"))
		b.await(ids[5], 50)
		leader, err := b.cluster.Leader(b.ctx)
		b.err = errors.Join(b.err, err, b.cluster.Kill(leader), b.cluster.Restart(leader))
	})
	b.printf("with a worker and the leader killed and restarted: %.1f s", took)
	b.printf("each of the %d jobs had one digest in all runs", len(b.digests))
}

// inTurn returns the seconds that the jobs take one after another.
func (b *bench) inTurn(settings string) float64 {
	begun := time.Now()
	for i := range jobs {
		b.finish(b.submit(i, settings))
	}
	return time.Since(begun).Seconds()
}

// together returns the seconds that the jobs take if all are submitted first.
func (b *bench) together(meanwhile func(ids []string)) float64 {
	begun, ids := time.Now(), make([]string, jobs)
	for i := range ids {
		ids[i] = b.submit(i, "")
	}
	meanwhile(ids)
	for _, id := range ids {
		b.finish(id)
	}
	return time.Since(begun).Seconds()
}

func (b *bench) submit(seed int, settings string) string {
	var s *api.JobStatus
	if b.err == nil {
		file := fmt.Appendf(nil, "model: lenet-relu\ndata: digits\nepochs: %d\nbatch: %d\nseed: %d\n%s\n", *epochs, *batch, seed, settings)
		s, b.err = b.cluster.Client().Submit(b.ctx, client.Submission{RequestID: strings.ToLower(rand.Text()), File: file})
	}
	return s.GetJob()
}

var errReached = errors.New("the step is reached")

// await returns a job's status once it has reached a step, or has ended.
func (b *bench) await(id string, step uint64) (last *api.JobStatus) {
	if b.err != nil {
		return nil
	}
	err := b.cluster.Client().Watch(b.ctx, id, func(s *api.JobStatus) error {
		if last = s; s.Step >= step {
			return errReached
		}
		return nil
	})
	if !errors.Is(err, errReached) {
		b.err = err
	}
	return last
}

// finish waits for a job, and compares its digest with that of earlier runs.
func (b *bench) finish(id string) {
	s := b.await(id, 1<<63)
	switch before := b.digests[s.GetRecipeHash()]; {
	case b.err != nil:
	case s.Phase != api.Phase_PHASE_FINISHED || before != "" && before != s.Digest:
		b.err = fmt.Errorf("job %s ends as %v with digest %s, before with %s: %s", id, s.Phase, s.Digest, before, s.Reason)
	default:
		b.digests[s.RecipeHash] = s.Digest
	}
}
