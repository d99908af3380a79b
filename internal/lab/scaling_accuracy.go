package lab

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"
	"time"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/lab/local"
	"convoy/internal/target"
	"convoy/job"
	"convoy/models"
)

// The time to an accuracy has three parts, which are measured separately. A job's bits do not
// depend on the machines, so any run of it says how many epochs it needs. This process measures a
// worker's arithmetic (arithmetic.go). A cluster of workers that sleep for that time measures what a
// step costs besides (overhead.go).

// A LearningCurve is a run with the accuracy after each of its epochs.
type LearningCurve struct {
	Run        string // its folder
	Recipe     job.Recipe
	Accuracies []float64 // in the GoalMetric of the recipe
	// Data opens the run's data set, as runs.Run does.
	Data func(life context.Context, fail func(error)) (*data.Set, *core.Lazy, error)
}

// GoalMetric returns the metric in which a recipe's accuracy is stated. Regression has none, so R² takes its place.
func GoalMetric(r job.Recipe) string {
	if kind := r.Data.Kind(); !kind.Measures(job.MetricAccuracy) {
		return kind.Score()
	}
	return job.MetricAccuracy
}

// Goal has the settings of ToAccuracy.
type Goal struct {
	// ScalingOptions has one number of replicas. A Model takes the place of the runs' networks, with their
	// epochs. The recipes decide batches and wire, and Links the rate.
	ScalingOptions
	Accuracy  float64           // 0 to 1
	Links     []local.Bandwidth // none: loopback
	Calculate bool              // calculate the overhead from bytes and rates, without a cluster
}

// Check returns an error for the first invalid option.
func (g Goal) Check() error {
	switch {
	case !(g.Accuracy > 0 && g.Accuracy <= 1): // NaN is neither
		return fmt.Errorf("an accuracy of %g: want a share above 0 and up to 1, such as 0.9; for regression it is R²", g.Accuracy)
	case len(g.Replicas) != 1:
		return errors.New("the time to an accuracy is for one number of coordinators, such as --replicas 3")
	case g.Calculate && len(g.Links) == 0:
		return errors.New("a calculation needs the links' rate: add --link-rate, such as --link-rate 100mbit")
	case g.Calculate && g.Loss != 0:
		return errors.New("what lost packets cost can only be measured: leave out --calculate or --packet-loss")
	}
	if _, err := models.Lookup(g.Model); err != nil && g.Model != "" {
		return err
	}
	return g.on(g.links()[0]).CheckClusters()
}

func (g Goal) links() []local.Bandwidth {
	if len(g.Links) == 0 {
		return []local.Bandwidth{0}
	}
	return g.Links
}

func (g Goal) on(link local.Bandwidth) ScalingOptions {
	g.Link = link
	return g.ScalingOptions
}

// CheckLinks returns an error if this machine cannot make the links. Training should not begin then.
func (g Goal) CheckLinks() error {
	if g.Calculate || len(g.Links) == 0 {
		return nil
	}
	if g.Loss > 0 {
		if err := local.CheckLoss(); err != nil {
			return err
		}
	}
	n, err := local.NewNetwork(g.Delay)
	if err != nil {
		return err
	}
	_, err = n.Add("trial")
	return errors.Join(err, n.Close())
}

// CheckRecipe returns an error if one step cannot stand for all steps of a recipe.
func CheckRecipe(r job.Recipe) error {
	switch {
	case len(r.Stages) > 0 || len(r.Weights.Freeze) > 0:
		return errors.New("with stages or frozen layers, steps differ in their costs: take a job that trains all layers from its first step, or leave out --to-accuracy to measure its throughput")
	case r.Schedule.Start != job.Start{}:
		return errors.New("it continues another run, whose time is not known: take a job that starts with epoch 1")
	case r.Simulated() > 0:
		return errors.New("it learns nothing: leave out simulate_compute_ms")
	}
	return nil
}

// These say where the overhead of a TimeEstimate comes from.
const (
	Alone      = "alone"      // one worker has none
	Simulated  = "simulated"  // from a real cluster whose workers sleep
	Calculated = "calculated" // from bytes and rates
)

// TrainedRun says how far a run came.
type TrainedRun struct {
	Folder     string  `json:"folder"`
	Model      string  `json:"model"`
	Batch      int     `json:"batch"`
	LocalSteps int     `json:"local_steps"`
	Wire       string  `json:"wire"`
	Epochs     int     `json:"epochs"` // that it has finished
	Best       float64 `json:"best_accuracy"`
	Needed     int     `json:"needed_epochs,omitempty"` // 0: it has not reached the accuracy
}

// TimeEstimate is the time that a run would take on a cluster. Seconds and SpeedUp are NaN if it has
// not reached the accuracy.
type TimeEstimate struct {
	Folder       string  `json:"folder"`
	Workers      int     `json:"worker_count"`
	Link         string  `json:"link,omitempty"`
	Basis        string  `json:"basis"`
	Compute      float64 `json:"compute_seconds"` // of a step or round
	Overhead     float64 `json:"besides_seconds"` // likewise
	Update       float64 `json:"update_seconds"`  // the optimizer's part of Compute
	Evaluation   float64 `json:"evaluation_seconds"`
	EpochSeconds float64 `json:"epoch_seconds"`
	Seconds      float64 `json:"seconds"`
	SpeedUp      float64 `json:"speed_up"` // over one worker with the run that suits it best
}

// Times is the result of ToAccuracy.
type Times struct {
	Accuracy  float64        `json:"goal_accuracy"`
	Metric    string         `json:"metric,omitempty"` // the GoalMetric of all runs
	Model     string         `json:"model,omitempty"`  // that took the place of the runs' networks
	Replicas  int            `json:"replica_count"`
	Threads   int            `json:"threads"`
	Delay     float64        `json:"link_delay_seconds,omitempty"`
	Loss      float64        `json:"packet_loss,omitempty"` // 0 to 1
	Runs      []TrainedRun   `json:"runs"`
	Estimates []TimeEstimate `json:"estimates"` // by run; one worker first, then by link and workers
	Verdict   string         `json:"verdict"`
	Problem   string         `json:"problem,omitempty"` // why estimates are missing
}

// Measure returns the metric of the goal, and of the runs' best values.
func (t Times) Measure() target.Metric {
	return target.MetricNamed(cmp.Or(t.Metric, job.MetricAccuracy))
}

// Goal returns words such as "an accuracy of 90.00 %".
func (t Times) Goal() string {
	return "an " + t.Measure().Words + " of " + t.Measure().Format(t.Accuracy)
}

// Of returns the run of an estimate.
func (t Times) Of(e TimeEstimate) TrainedRun {
	return t.Runs[slices.IndexFunc(t.Runs, func(r TrainedRun) bool { return r.Folder == e.Folder })]
}

// ToAccuracy estimates how long each run would take to reach an accuracy, for one worker and for
// each other number of workers on each link. It calls see after each estimate. It stops at the first
// error. The result then has the estimates before it.
func ToAccuracy(ctx context.Context, g Goal, curves []LearningCurve, see func(TimeEstimate)) (t Times, err error) {
	if err := g.Check(); err != nil {
		return Times{}, err
	}
	t = Times{Accuracy: g.Accuracy, Model: g.Model, Replicas: g.Replicas[0], Threads: g.Threads, Delay: g.Delay.Seconds(), Loss: g.Loss / 100}
	for _, c := range curves {
		run := trainingOf(c, g.Accuracy)
		t.Runs, t.Metric = append(t.Runs, run), GoalMetric(c.Recipe)
		if err = g.estimate(ctx, c, func(e TimeEstimate) {
			e.Seconds = float64(run.Needed) * e.EpochSeconds
			if run.Needed == 0 {
				e.Seconds = math.NaN()
			}
			t.Estimates = append(t.Estimates, e)
			see(e)
		}); err != nil {
			err = fmt.Errorf("%s: %w", c.Run, err)
			t.Problem = err.Error()
			break
		}
	}
	t.compare()
	t.Verdict = t.verdict()
	return t, err
}

func trainingOf(c LearningCurve, goal float64) TrainedRun {
	r, best := c.Recipe, 0.0
	if len(c.Accuracies) > 0 {
		best = slices.Max(c.Accuracies) // R² may be negative
	}
	return TrainedRun{
		Folder: c.Run, Model: r.Model, Batch: r.Batch, LocalSteps: max(1, r.LocalSteps), Wire: r.Wire,
		Epochs: len(c.Accuracies), Best: best,
		Needed: 1 + slices.IndexFunc(c.Accuracies, func(a float64) bool { return a >= goal }),
	}
}

// estimate passes the estimates of a run to add, without their time to the accuracy.
func (g Goal) estimate(ctx context.Context, c LearningCurve, add func(TimeEstimate)) error {
	w, err := workloadOf(c.Recipe, g.Model)
	if err != nil {
		return err
	}
	several := slices.DeleteFunc(slices.Compact(slices.Sorted(slices.Values(g.Workers))), func(n int) bool { return n == 1 })
	computing, err := w.measureArithmetic(ctx, c, append([]int{1}, several...), g.Threads, g.Time/10)
	if err != nil {
		return err
	}
	add(w.epoch(TimeEstimate{Folder: c.Run, Workers: 1, Basis: Alone}, computing[1], cost{}))
	for _, link := range g.links() {
		for _, workers := range several {
			e, o := TimeEstimate{Folder: c.Run, Workers: workers, Link: link.String(), Basis: Calculated}, g.on(link)
			overhead := w.calculateOverhead(o, workers)
			if !g.Calculate {
				e.Basis = Simulated
				if overhead, err = w.measureOverhead(ctx, o, workers, computing[workers].step); err != nil {
					return fmt.Errorf("%d workers on %s: %w", workers, cmp.Or(e.Link, "loopback"), err)
				}
			}
			add(w.epoch(e, computing[workers], overhead))
		}
	}
	return nil
}

// cost is in seconds: of a mean training step or round, of an evaluation, and of the update
// within the step.
type cost struct{ step, evaluation, update float64 }

func seconds(s float64) time.Duration { return time.Duration(s * float64(time.Second)) }

// epoch completes an estimate with the times of an epoch.
func (w workload) epoch(e TimeEstimate, computing, overhead cost) TimeEstimate {
	e.Compute, e.Overhead, e.Evaluation = computing.step, overhead.step, computing.evaluation+overhead.evaluation
	e.Update = computing.update
	e.EpochSeconds = float64(w.recipe.Sequence().TrainingPerEpoch())*(e.Compute+e.Overhead) + e.Evaluation
	return e
}

// compare computes the speed-ups.
func (t *Times) compare() {
	alone := math.Inf(1)
	for _, e := range t.Estimates {
		if e.Basis == Alone && e.Seconds < alone {
			alone = e.Seconds
		}
	}
	for i, e := range t.Estimates {
		t.Estimates[i].SpeedUp = alone / e.Seconds
	}
}
