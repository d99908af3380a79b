package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/system/failpoint"
	"convoy/job"
	"convoy/train"
	"convoy/train/gather"
)

func wholeJobPart() part {
	return part{
		name: "whole-job", page: clustersPage, subjects: []string{"resnet18"}, measure: wholeJob,
		columns: append(labels("model", "photos", "ms for a photo: forward, training"),
			figure("one machine, seconds", "one"), figure("eight", "eight"), ratio("speed-up", "one", "eight")),
	}
}

// tuning returns the job file that fine-tunes ResNet-18 on the photos.
func (m *machine) tuning(settings ...string) (job.File, error) {
	return job.ParseOverrides(append([]string{"model.name=resnet18", "model.pretrained=true", "data.name=photos", "data.dir=" + m.photos}, settings...)...)
}

// wholeJobPhotos is the size of a set for which eight machines pay.
const wholeJobPhotos = 4000

// planForEight is the setting that the eight machines have, and one machine lacks.
const planForEight = "plan_for=8"

// wholeJob runs a job from its submission to its last checkpoint, in turn in one process and on a new
// cluster. Both sleep in place of the network's passes, for as long as this machine takes.
func wholeJob(ctx context.Context, m *machine, model string) ([]row, error) {
	onCrops, s, err := m.onCrops(ctx)
	if err != nil {
		return nil, err
	}
	times := fmt.Sprintf("%.1f, %.1f", 1000*s.Forward.Seconds(), 1000*s.Training.Seconds())
	return onCrops.oneAndEight(ctx, model, times, s, nil, []string{planForEight})
}

// onCrops returns a machine whose photos are wholeJobPhotos crops of m's, and its speed on them.
func (m *machine) onCrops(ctx context.Context) (onCrops *machine, s failpoint.Speed, err error) {
	c, err := m.cache()
	if err != nil {
		return nil, s, err
	}
	onCrops = &machine{turns: m.turns, photos: filepath.Join(c.dir, fmt.Sprint("crops-", wholeJobPhotos))}
	if _, err := os.Stat(onCrops.photos); err != nil {
		unfinished := onCrops.photos + ".tmp"
		if err := writeCrops(unfinished, m.photos, wholeJobPhotos); err != nil {
			return nil, s, err
		}
		if err := os.Rename(unfinished, onCrops.photos); err != nil {
			return nil, s, err
		}
	}
	if s = m.given; s == (failpoint.Speed{}) {
		s, err = onCrops.measureSpeed(ctx)
		progress("measured --speed %v", s)
	}
	return onCrops, s, err
}

const simulated = "simulate_compute_ms=1"

// A follower waits for the end of a job that has been submitted.
type follower func(ctx context.Context, c *client.Client, id string) error

// oneAndEight measures a job with its settings for one machine and for eight. times describes the speed.
func (m *machine) oneAndEight(ctx context.Context, subject, times string, s failpoint.Speed, forOne, forEight []string) ([]row, error) {
	one, err := m.tuning(append(forOne, simulated)...)
	if err != nil {
		return nil, err
	}
	eight, err := m.openSimulated(ctx, forEight...)
	if err != nil {
		return nil, err
	}
	defer eight.Close()
	d := eight.Recipe.Data
	r := newRow(subject, d.Train+d.Val+d.Test, times)
	return []row{r}, m.inTurn(
		func() error { return onOneMachine(ctx, one, s, addDuration(r, "one")) },
		func() error { return onEightMachines(ctx, eight.Submission("", ""), s, addDuration(r, "eight")) })
}

// openSimulated opens the data and the weights of a fine-tuning job for simulated machines.
func (m *machine) openSimulated(ctx context.Context, settings ...string) (gather.Job, error) {
	f, err := m.tuning(append(settings, simulated)...)
	if err != nil {
		return gather.Job{}, err
	}
	return gather.Opener{}.Job(ctx, f)
}

// onOneMachine trains a job in this process, as a simulated machine.
func onOneMachine(ctx context.Context, f job.File, s failpoint.Speed, follow follower) error {
	return errors.Join(failpoint.Arm(s.Value()), inProcess(ctx, f, follow), failpoint.Arm(""))
}

// onEightMachines trains a job on a new cluster of simulated machines, which has its data.
func onEightMachines(ctx context.Context, j client.Submission, s failpoint.Speed, follow follower) (err error) {
	c, err := startMachines(ctx, func(string) []string { return []string{failpoint.Variable + "=" + s.Value()} })
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := errors.Join(upload(ctx, c, j), coldWorkers(ctx, c)); err != nil {
		return err
	}
	status, err := submit(ctx, c.Client(), j)
	if err != nil {
		return err
	}
	return follow(ctx, c.Client(), status.Job)
}

// addDuration adds the time from a job's submission to its end to a figure.
func addDuration(r row, figure string) follower {
	return func(ctx context.Context, c *client.Client, id string) error {
		s, err := finished(ctx, c, id)
		if err == nil {
			r.add(figure, time.Duration(s.EndedUnixNanos-s.SubmittedUnixNanos).Seconds())
		}
		return err
	}
}

// inProcess trains a job as `coordinator train` does, and meanwhile calls see. It stops the job
// once see returns.
func inProcess(ctx context.Context, f job.File, see follower) error {
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	var seen error
	around := func(life context.Context, c *client.Client, run func(context.Context) error) error {
		ended := make(chan error, 1)
		go func() { ended <- run(life) }()
		var jobs []*api.JobStatus
		for len(jobs) == 0 && len(ended) == 0 {
			time.Sleep(100 * time.Millisecond)
			jobs, _ = c.List(life) // it may not lead yet
		}
		if len(jobs) > 0 {
			seen = see(life, c, jobs[0].Job)
		}
		stop()
		return <-ended
	}
	return inScratch(func(dir string) error {
		_, err := train.Run(ctx, f, train.Options{Dir: filepath.Join(dir, "run"), Threads: cores, Around: around})
		if errors.Is(err, train.ErrInterrupted) {
			return seen
		}
		return errors.Join(err, seen)
	})
}

// measuredSteps is how many steps of all layers measureSpeed waits for.
const measuredSteps = 24

var errMeasured = errors.New("measured")

// measureSpeed begins the default job for real. Its first step waits for the features of all
// photos, and later ones train all layers.
func (m *machine) measureSpeed(ctx context.Context, settings ...string) (speed failpoint.Speed, err error) {
	f, err := m.tuning(settings...)
	if err != nil {
		return speed, err
	}
	err = inProcess(ctx, f, func(ctx context.Context, c *client.Client, id string) error {
		var r job.Recipe
		err := c.Watch(ctx, id, func(s *api.JobStatus) (err error) {
			if r, err = job.ParseRecipe([]byte(s.Recipe)); err != nil || s.Timing == nil || r.Sequence().TrainingBefore(int(s.Step)) < r.LastStage().First+measuredSteps {
				return err
			}
			speed.Training = time.Duration(s.Timing.Workers[0].ExampleSeconds * float64(time.Second))
			return errMeasured
		})
		if !errors.Is(err, errMeasured) {
			return errors.Join(err, errors.New("the job is too short to measure: take 4,000 photos"))
		}
		for row, err := range c.Rows(ctx, id, 0) {
			speed.Forward = time.Duration(row.GetTookUs()) * time.Microsecond / time.Duration(r.Data.Train+r.Data.Val+r.Data.Test)
			return err
		}
		return nil
	})
	return speed, err
}
