package main

import (
	"context"
	"crypto/rand"
	"encoding/binary"
	"errors"
	mrand "math/rand/v2"
	"strings"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lab/local"
	"convoy/internal/lab/local/hosts"
	"convoy/job"
)

// The parts with several machines have this many workers, and by default links of 1 Gbit/s.
const machines, gigabit = 8, 1e9

func streamingPart() part {
	return part{
		name: "streaming", subjects: []string{"noise"}, measure: streaming,
		columns: append(labels("set"), figure("seconds to the first step", "first"), ratio("÷ those of 100 MB", "first", "smallest"),
			figure("received in one epoch by all workers ÷ the set", "received")),
	}
}

// noise has so many random images of 3×128×128, which are as large as stored photos.
type noise struct{ seed, n int }

func (s noise) Len() int { return s.n }

func (s noise) Example(i int, pixels []byte) int {
	r := mrand.NewPCG(uint64(s.seed), uint64(i))
	for at := 0; at < len(pixels); at += 8 {
		binary.LittleEndian.PutUint64(pixels[at:], r.Uint64())
	}
	return i % 2
}

// streamedJob computes next to nothing, so that only the data takes time.
const streamedJob = "model: {layers: [{type: gap}, {type: linear, out: 2}]}\ndata: {name: noise, dir: .}\nepochs: 1\nbatch: 64\nworkers: {min: 8}\n"

// streaming trains an epoch of two sets in turn, on workers with empty caches.
func streaming(ctx context.Context, m *machine, _ string) (rows []row, err error) {
	c, err := startMachines(ctx, nil)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	var turns []func() error
	for _, size := range []struct {
		name   string
		images int
	}{{"100 MB", 2_000}, {"1 GB", 20_000}} {
		set, err := core.Import(data.Manifest{Name: "noise", Classes: 2, Channels: 3, Height: 128, Width: 128}, noise{size.images, size.images}, noise{0, size.images / 50})
		s, r := client.Submission{File: []byte(streamedJob), Data: set}, newRow(size.name)
		if err == nil {
			err = upload(ctx, c, s)
		}
		if err != nil {
			return nil, err
		}
		rows, turns = append(rows, r), append(turns, func() error { return streamEpoch(ctx, c, s, r) })
	}
	err = m.inTurn(turns...)
	rows[1].add("smallest", rows[0].Figures["first"]...)
	return rows, err
}

func streamEpoch(ctx context.Context, c *local.Cluster, s client.Submission, r row) error {
	if err := coldWorkers(ctx, c, gigabit); err != nil {
		return err
	}
	before, err := receivedByWorkers(c)
	if err != nil {
		return err
	}
	begun := time.Now()
	status, err := submit(ctx, c.Client(), s)
	if err != nil {
		return err
	}
	w := watch(ctx, c.Client(), status.Job)
	for step, _ := w.newest(); step == 0 && ctx.Err() == nil; step, _ = w.newest() {
		time.Sleep(time.Millisecond)
	}
	r.add("first", time.Since(begun).Seconds())
	w.stop()
	_, err = finished(ctx, c.Client(), status.Job)
	after, failed := receivedByWorkers(c)
	r.add("received", float64(after-before)/float64(s.Data.Manifest.Bytes()))
	return errors.Join(err, failed)
}

// startMachines starts three coordinators and the workers, each on a host of its own.
func startMachines(ctx context.Context, environment func(string) []string) (*local.Cluster, error) {
	return local.Start(ctx, local.Options{Replicas: 3, Workers: machines, Hosts: true, Environment: environment, Coordinator: coordinator, Worker: worker})
}

// coldWorkers restarts the workers without their caches, and limits all links.
func coldWorkers(ctx context.Context, c *local.Cluster, link hosts.Rate) (err error) {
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
	status, err := submit(ctx, c.Client(), s)
	if err == nil {
		_, err = c.Client().Cancel(ctx, status.Job)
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

func submit(ctx context.Context, c *client.Client, s client.Submission) (*api.JobStatus, error) {
	s.RequestID = strings.ToLower(rand.Text())
	return c.Submit(ctx, s)
}

func receivedByWorkers(c *local.Cluster) (bytes uint64, err error) {
	traffic, err := c.Traffic()
	for _, name := range c.Workers() {
		bytes += traffic[name].Received
	}
	return bytes, err
}
