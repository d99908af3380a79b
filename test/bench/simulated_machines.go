package main

import (
	"context"
	"errors"
	"time"

	"convoy/client"
	"convoy/internal/lab"
	"convoy/internal/lab/local"
	"convoy/job"
)

// The parts with several machines have this many workers, and by default links of 1 Gbit/s.
const machines, gigabit = 8, 1e9

// startMachines starts three coordinators and the workers, each on a host of its own.
func startMachines(ctx context.Context, environment func(string) []string) (*local.Cluster, error) {
	return local.Start(ctx, local.Options{Replicas: 3, Workers: machines, Hosts: true, Environment: environment, Coordinator: coordinator, Worker: worker})
}

// coldWorkers restarts the workers without their caches, and limits all links.
func coldWorkers(ctx context.Context, c *local.Cluster, link local.Bandwidth) (err error) {
	for _, name := range c.Workers() {
		err = errors.Join(err, c.Term(name), c.LoseDisk(name), c.Restart(name))
	}
	return errors.Join(err, c.WaitReady(ctx), c.LimitLinks(link, 0), awaitQuiet(ctx))
}

// upload stores a job's data and weights in a cluster, without training.
func upload(ctx context.Context, c *local.Cluster, s client.Submission) error {
	f, err := job.Parse(s.File, "job", "workers.min=1000")
	if err != nil {
		return err
	}
	s.File = f.YAML()
	j, err := lab.Submit(ctx, c.Client(), s)
	if err == nil {
		_, err = c.Client().Cancel(ctx, j.ID)
	}
	return err
}

// awaitQuiet waits up to a minute until the cores are nearly idle: coordinators copy and check a new set.
func awaitQuiet(ctx context.Context) error {
	for range 30 {
		busy := startWatch()
		if time.Sleep(2 * time.Second); busy(0) < 2*quiet || ctx.Err() != nil {
			break
		}
	}
	return ctx.Err()
}
