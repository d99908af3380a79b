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
	"convoy/internal/lab"
	"convoy/internal/lab/local"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/system/failpoint"
	"convoy/internal/text"
	"convoy/job"
	"convoy/train"
)

// wholeJobSpeed is the speed of the simulated machines: what two cores of an AMD EPYC (Zen 3) need for one photo
// in ResNet-18. It is fixed, because a bandwidth is fast or slow only in relation to the machines' speed.
var wholeJobSpeed = failpoint.Speed{Forward: 10 * time.Millisecond, Training: 30700 * time.Microsecond}

// wholeJobLinks are the bandwidths at which the eight machines are measured. At 280 Mbit/s, two cores relate
// to their link as eight cores do to gigabit Ethernet.
var wholeJobLinks = []local.Bandwidth{gigabit, 280e6, 100e6}

// wholeJobRank is the recommended value of --low-rank.
const wholeJobRank = 32

// oneMachine is the subject, and the name of the figure, for `train` in one process.
const oneMachine = "one"

// A variant is one configuration of the eight machines.
type variant struct {
	link local.Bandwidth
	// rank is the value of the job key low_rank, or 0 for full gradients.
	rank int
}

// variants returns each link with full and with low-rank gradients.
func variants() (all []variant) {
	for _, link := range wholeJobLinks {
		all = append(all, variant{link, 0}, variant{link, wholeJobRank})
	}
	return all
}

// subject returns the variant's name on the command line, such as 100mbit or 100mbit-low-rank.
func (v variant) subject() string { return v.link.String() + text.If(v.rank > 0, "-low-rank") }

// gradients returns the variant's label in tables and in the chart.
func (v variant) gradients() string {
	if v.rank == 0 {
		return "full"
	}
	return fmt.Sprintf("`--low-rank %d`", v.rank)
}

// newRow returns the variant's row of the table, without figures.
func (v variant) newRow() row { return newRow(v.link, v.gradients()) }

// settings returns the job keys that the eight machines have, and one machine lacks.
func (v variant) settings() []string {
	if v.rank == 0 {
		return []string{planForEight}
	}
	return []string{planForEight, fmt.Sprint("low_rank=", v.rank)}
}

// wholeJobSubjects returns the subjects of the parts whole-job and phases.
func wholeJobSubjects() []string {
	return append([]string{oneMachine}, lists.Map(variants(), variant.subject)...)
}

// variantOf returns the variant that a subject names. isEight is false for the subject of one machine.
func variantOf(subject string) (v variant, isEight bool) {
	for _, v := range variants() {
		if v.subject() == subject {
			return v, true
		}
	}
	return variant{}, false
}

func wholeJobPart() part {
	return part{
		name: "whole-job", page: clustersPage, subjects: wholeJobSubjects(), measure: wholeJob, combine: withBaseline,
		columns: append(labels("link", "gradients"),
			figure("one machine, seconds", oneMachine), figure("eight", "eight"), speedUpColumn),
	}
}

// speedUpColumn compares each turn of eight machines with the median of one machine.
var speedUpColumn = column{"speed-up", func(r row) string {
	if len(speedUps(r)) == 0 {
		return spread(nil)
	}
	return "**" + spread(speedUps(r)) + "**"
}}

// speedUps returns the speed-up of each turn of a row of withBaseline, or nil if one machine was not measured.
func speedUps(r row) []float64 {
	if len(r.Figures[oneMachine]) == 0 {
		return nil
	}
	return lists.Map(r.Figures["eight"], func(seconds float64) float64 { return lab.Median(r.Figures[oneMachine]) / seconds })
}

// withBaseline returns the rows of the eight machines, each with the seconds of one machine added.
func withBaseline(rows []row) (ofEight []row) {
	var baseline []float64
	for _, r := range rows {
		baseline = append(baseline, r.Figures[oneMachine]...)
	}
	for _, r := range rows {
		if seconds := r.Figures["eight"]; seconds != nil {
			ofEight = append(ofEight, row{r.Labels, map[string][]float64{oneMachine: baseline, "eight": seconds}})
		}
	}
	return ofEight
}

// tuning returns the job file that fine-tunes ResNet-18 on the photos.
func (m *machine) tuning(settings ...string) (job.File, error) {
	return job.ParseOverrides(append([]string{"model.name=resnet18", "model.pretrained=true", "input.fit=crop", "augment.resized_crop=0.7", "data.name=photos", "data.dir=" + m.photos}, settings...)...)
}

// wholeJobPhotos is the size of a set for which eight machines pay.
const wholeJobPhotos = 4000

// planForEight makes a job take fewer and larger steps, which suit eight machines.
const planForEight = "plan_for=8"

// wholeJob runs a job from its submission to its last checkpoint, in one process or on a new cluster.
// The machines sleep in place of the network's passes.
func wholeJob(ctx context.Context, m *machine, subject string) ([]row, error) {
	onCrops, err := m.onCrops()
	if err != nil {
		return nil, err
	}
	v, isEight := variantOf(subject)
	if !isEight {
		r := newRow(oneMachine)
		return []row{r}, m.inTurn(func() error { return onCrops.onOneMachine(ctx, wholeJobSpeed, addDuration(r, oneMachine)) })
	}
	j, err := onCrops.openSimulated(ctx, v.settings()...)
	if err != nil {
		return nil, err
	}
	defer j.Close()
	r := v.newRow()
	return []row{r}, m.inTurn(func() error {
		_, err := onEightMachines(ctx, j.Submission("", ""), wholeJobSpeed, v.link, addDuration(r, "eight"))
		return err
	})
}

// onCrops returns a machine whose photos are wholeJobPhotos crops of m's.
func (m *machine) onCrops() (*machine, error) {
	c, err := m.cache()
	if err != nil {
		return nil, err
	}
	onCrops := &machine{photos: filepath.Join(c.dir, fmt.Sprint("crops-", wholeJobPhotos))}
	if _, err := os.Stat(onCrops.photos); err == nil {
		return onCrops, nil
	}
	unfinished := onCrops.photos + ".tmp"
	if err := writeCrops(unfinished, m.photos, wholeJobPhotos); err != nil {
		return nil, err
	}
	return onCrops, os.Rename(unfinished, onCrops.photos)
}

const simulated = "simulate_compute_ms=1"

// A follower waits for the end of a job that has been submitted.
type follower func(ctx context.Context, j *lab.Job) error

// openSimulated opens the data and the weights of a fine-tuning job for simulated machines.
func (m *machine) openSimulated(ctx context.Context, settings ...string) (prepare.Job, error) {
	f, err := m.tuning(append(settings, simulated)...)
	if err != nil {
		return prepare.Job{}, err
	}
	return prepare.Opener{}.Job(ctx, f)
}

// onOneMachine trains a fine-tuning job in this process, as a simulated machine.
func (m *machine) onOneMachine(ctx context.Context, s failpoint.Speed, follow follower) error {
	f, err := m.tuning(simulated)
	if err != nil {
		return err
	}
	return errors.Join(failpoint.Arm(s.Value()), inProcess(ctx, f, follow), failpoint.Arm(""))
}

// onEightMachines trains a job on a new cluster of simulated machines, whose coordinators already have its data.
// It returns the bytes that the links have carried from the job's submission until follow returned.
func onEightMachines(ctx context.Context, j client.Submission, s failpoint.Speed, link local.Bandwidth, follow follower) (_ clusterTraffic, err error) {
	c, err := startMachines(ctx, func(string) []string { return []string{failpoint.Variable + "=" + s.Value()} })
	if err != nil {
		return clusterTraffic{}, err
	}
	defer func() { err = errors.Join(err, c.Close()) }()
	if err := errors.Join(upload(ctx, c, j), coldWorkers(ctx, c, link)); err != nil {
		return clusterTraffic{}, err
	}
	return trafficDuring(c, func() error {
		submitted, err := lab.Submit(ctx, c.Client(), j)
		if err != nil {
			return err
		}
		return follow(ctx, submitted)
	})
}

// addDuration adds the time from a job's submission to its end to a figure.
func addDuration(r row, figure string) follower {
	return func(ctx context.Context, j *lab.Job) error {
		s, err := j.Finish(ctx, nil)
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
			seen = see(life, &lab.Job{Client: c, ID: jobs[0].Job})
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
