package lab

import (
	"context"
	"fmt"
	"strings"
	"time"

	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/prepare"
	"convoy/job"
	"convoy/models"
	"convoy/weights"
)

// DigitsJob is a job that goes on for longer than anything is measured, on digits that
// are as large as the model wants them.
type DigitsJob struct {
	Model        string
	Batch        int // examples of a step
	MicroBatches int
	Workers      int // the job waits for that many, and takes no more
	Wire         string
	WireUnit     int           // 0: the wire's own
	Simulate     time.Duration // how long workers sleep instead of computing; 0: they compute
}

const (
	examples = 1 << 15 // of the data set: enough that evaluations are rare
	tests    = 8
)

// Submit submits the job to a cluster.
func (j DigitsJob) Submit(ctx context.Context, cl *client.Client) (*Job, error) {
	t, err := j.trial()
	if err != nil {
		return nil, err
	}
	return Submit(ctx, cl, t.submission())
}

// trial generates the job's data set, and completes its file.
func (j DigitsJob) trial() (trial, error) {
	text, err := j.file()
	if err != nil {
		return trial{}, err
	}
	f, err := job.Parse(text, "the benchmark's job")
	if err != nil {
		return trial{}, err
	}
	digits := data.Digits()
	about := digits.Manifest
	about.Name, about.Generator = "scaling", 0
	set, err := core.Import(about, first{digits.Train, examples}, first{digits.Test, tests})
	if err != nil {
		return trial{}, err
	}
	loaded, err := weights.Load(f, set, nil) // whitening layers need kernels
	return trial{prepare.Job{File: loaded.File, Set: set, Initial: loaded.Initial, Recipe: loaded.Recipe}}, err
}

// first is the first n examples of a split.
type first struct {
	core.Split
	n int
}

func (f first) Len() int { return f.n }

func (j DigitsJob) file() ([]byte, error) {
	model, err := models.Lookup(j.Model)
	if err != nil {
		return nil, err
	}
	var b strings.Builder
	fmt.Fprintf(&b, "name: scaling\nmodel: {name: %s, init: auto, pretrained: false}\ndata: {name: scaling, dir: .}\n", j.Model)
	resize := "0"
	if in := model.Input; in.H != 28 || in.W != 28 {
		resize = fmt.Sprintf("%dx%d", in.H, in.W)
	}
	fmt.Fprintf(&b, "input: {resize: %s, normalize: auto}\n", resize)
	fmt.Fprintf(&b, "epochs: 10000\nbatch: %d\nmicro_batches: %d\nseed: %d\n", j.Batch, j.MicroBatches, seed)
	fmt.Fprintf(&b, "optimizer: {lr: 0.001, momentum: 0, clip_norm: 0}\nschedule: constant\nworkers: {min: %[1]d, max: %[1]d}\n", j.Workers)
	if j.Wire != "" {
		fmt.Fprintf(&b, "wire: {format: %s, unit: %d}\n", j.Wire, j.WireUnit)
	}
	if j.Simulate > 0 {
		fmt.Fprintf(&b, "simulate_compute_ms: %d\n", j.Simulate.Milliseconds())
	}
	return []byte(b.String()), nil
}
