// Causes makes clusters of processes slow on purpose, and counts what `job status --why` names.
// Run it as root on Linux, after `make build`. Arguments choose some of the causes.
package main

import (
	"context"
	"errors"
	"fmt"
	"log"
	"os"
	"slices"
	"time"

	"convoy/client"
	"convoy/internal/jobs/why"
	"convoy/internal/lab/local"
	"convoy/internal/lab/local/hosts"
)

// A story is a cluster with one cause.
type story struct {
	cause   string
	options local.Options
	job     string
	during  func(context.Context, *local.Cluster) error
}

var stories = []story{
	{why.Arithmetic, local.Options{Workers: 2}, "batch: 4096", nil},
	{why.SlowWorker, local.Options{Workers: 2}, "batch: 4096", throttle},
	{why.ThinLink, local.Options{Workers: 2, Hosts: true}, "", func(_ context.Context, c *local.Cluster) error { return c.LimitLinks(hosts.Rate(100e6), 0) }},
	{why.TooManyWorkers, local.Options{Workers: 8}, "batch: 64", nil},
}

func main() {
	for _, s := range stories {
		if len(os.Args) > 1 && !slices.Contains(os.Args, s.cause) {
			continue
		}
		if err := s.run(); err != nil {
			log.Fatal(err)
		}
	}
}

// throttle lets w2 run for a quarter of the time.
func throttle(ctx context.Context, c *local.Cluster) (err error) {
	for ctx.Err() == nil && err == nil {
		err = c.Stop("w2")
		time.Sleep(6 * time.Millisecond)
		err = errors.Join(err, c.Cont("w2"))
		time.Sleep(2 * time.Millisecond)
	}
	return err
}

// run asks for the cause once a second, until after the leader has tried fewer workers.
func (s story) run() (err error) {
	const warmUp, seconds = 3, 20
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Minute)
	defer cancel()
	s.options.Replicas, s.options.Coordinator, s.options.Worker = 3, "bin/coordinator", "bin/worker"
	c, err := local.Start(ctx, s.options)
	if err != nil {
		return err
	}
	disturbed := make(chan error, 1)
	if s.during == nil {
		disturbed <- nil
	} else {
		go func() { disturbed <- s.during(ctx, c) }()
	}
	defer func() { cancel(); err = errors.Join(err, <-disturbed, c.Close()) }()
	j, err := c.Client().Submit(ctx, client.Submission{RequestID: "why-is-this-job-slow", File: []byte("model: lenet-relu\ndata: digits\nepochs: 1000\n" + s.job)})
	named := map[string]int{}
	time.Sleep(warmUp * time.Second)
	for i := warmUp; i < seconds && err == nil; i++ {
		time.Sleep(time.Second)
		j, err = c.Client().Status(ctx, j.Job)
		named[j.GetTiming().GetCause()]++
	}
	if err != nil {
		return err
	}
	fmt.Printf("%s: named %v\n  %s\n", s.cause, named, j.GetTiming().GetWhy())
	return nil
}
