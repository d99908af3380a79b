// Package forecast estimates how long a prepared job takes on this machine, before it starts.
//
// A job has a few phases: the training steps of each stage, and that stage's evaluations. The package counts the
// examples of each phase, and times a few real ones with the code that a worker runs. Multiply-adds alone would not
// do, because their speed differs tenfold between networks, and decoding photos may take longer than the network.
// They only decide how many examples are timed, and stand in for phases that are too short to be worth timing.
//
// The result is for people. No choice of a job may depend on it, because it depends on a clock. Choices use
// resolve.EstimateJobTime, which assumes a fixed machine. Once a job runs, package ledger estimates the time left.
//
// # Files
//
//	forecast.go   adds up the phases, and the work before and after them
//	phases.go     counts the work of each phase, allowing for the feature cache
//	rehearsal.go  times a sample of a phase
package forecast

import (
	"context"
	"runtime"
	"time"

	"convoy/internal/numeric/novelty"
	"convoy/internal/numeric/threads"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// A Machine is what computes a job.
type Machine struct {
	Workers, Threads int       // Threads is for each worker
	Device           nn.Device // nil for the CPU
	FeatureMemory    int64     // the limit of the feature cache in memory, in bytes
	FeatureCache     string    // the folder with the features of earlier runs, or ""
}

// usedCores returns the cores that compute the network.
func (m Machine) usedCores() int { return min(m.Workers*m.Threads, threads.Cores()) }

// These are rough times that a local run spends outside its phases. They matter only for jobs of a few seconds.
const (
	secondsPerRun  = 0.1    // to start and stop the coordinator, and to write the report
	secondsPerStep = 0.0003 // for the messages between the coordinator and a worker
	// secondsPerJobParameter is for storing, loading and hashing a job's weights, and for saving its model.
	secondsPerJobParameter = 120e-9
	// secondsPerFoldParameter is for copying the weights for a fold that trains only a head.
	secondsPerFoldParameter = 30e-9
	// secondsPerSavedParameter is for hashing and writing a checkpoint, which any free core does.
	secondsPerSavedParameter = 8e-9
	secondsPerDataByte       = 4e-9 // to copy the data set into the run's folder
)

// patience is the time after which no further phase is timed.
const patience = 3 * time.Second

// Duration returns the time from the submission of a job to its result, with its folds, unless it stops early. It
// takes a few percent of that time, and at most a few seconds. It changes nothing that the job reads.
func Duration(ctx context.Context, j prepare.Job, m Machine) (d time.Duration, err error) {
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		return 0, err
	}
	r := &rehearsal{Machine: m, job: j, net: net.On(m.Device, func(string) {}), pool: kernels.NewPool(m.usedCores())} // the job notes a fall-back to the CPU
	defer r.close()
	if crash := failure.CatchPanic(func() { d, err = r.duration(ctx) }); crash != nil { // the job will report it too
		return 0, crash
	}
	return d, err
}

func (r *rehearsal) close() {
	r.pool.Close()
	if r.params != nil { // the job needs the memory
		r.params = nil
		runtime.GC()
	}
}

func (r *rehearsal) duration(ctx context.Context) (time.Duration, error) {
	recipe := r.job.Recipe
	phases, err := r.phasesOf(recipe, func(f models.Features) float64 { return r.storedShare(ctx, f) })
	if err != nil {
		return 0, err
	}
	speeds, err := r.speedsOf(ctx, phases)
	if err != nil {
		return 0, err
	}
	seconds := secondsPerRun + r.dataSeconds() + r.warmUpSeconds + r.jobSeconds(recipe, phases, speeds)
	for _, fold := range r.job.Folds {
		own, err := r.phasesOf(fold.Recipe, func(models.Features) float64 { return 1 }) // all jobs share the features
		if err != nil {
			return 0, err
		}
		seconds += r.jobSeconds(fold.Recipe, own, speeds)
	}
	seconds += r.afterSeconds(phases, speeds)
	return time.Duration(min(seconds, 1e9) * float64(time.Second)), nil
}

// jobSeconds returns the time of the job or of one of its folds. A phase that only a fold has is not timed.
func (r *rehearsal) jobSeconds(recipe job.Recipe, phases []phase, speeds map[phaseKind]speed) (seconds float64) {
	for _, p := range phases {
		s, timed := speeds[p.phaseKind]
		if !timed {
			s = r.assumedSpeed(p)
		}
		seconds += s.seconds(p) + float64(p.steps*secondsPerStep)
	}
	saving := float64(checkpointsOf(recipe, r.job.File.Checkpoint.Every)) * secondsPerSavedParameter / float64(threads.Cores())
	return seconds + float64(float64(r.net.NumParams())*(secondsPerJobParameter+saving))
}

// checkpointsOf counts the checkpoints of a job. every is its checkpoint.every.
func checkpointsOf(r job.Recipe, every int) (n int) {
	seq := r.Sequence()
	if every > 0 {
		return seq.BatchesBefore(seq.ModelStep()) / every
	}
	for t := seq.PerEpoch(); t <= seq.ModelStep(); t += seq.PerEpoch() {
		if !r.Postpones(every, t) {
			n++
		}
	}
	return n
}

// dataSeconds returns the time until the workers have the data set. The built-in set is drawn on demand.
func (r *rehearsal) dataSeconds() float64 {
	set := r.job.Set
	if !set.Manifest.Builtin() {
		return float64(set.Manifest.Bytes()) * secondsPerDataByte
	}
	const sample = 64
	seq := r.job.Recipe.Sequence()
	needed := min(set.Manifest.Train, seq.Epochs*seq.Trained()) + set.Manifest.Test
	pixels, began := make([]byte, set.Manifest.ImageBytes()), time.Now()
	for i := range sample {
		set.Train.Example(set.Train.Len()-1-i, pixels)
	}
	return time.Since(began).Seconds() / sample * float64(needed) / float64(threads.Cores())
}

// afterSeconds returns the time of the predictions that follow the training: those of the folds, and those that compare
// a student with its teacher.
func (r *rehearsal) afterSeconds(phases []phase, speeds map[phaseKind]speed) (seconds float64) {
	d := r.job.Recipe.Data
	var last phase
	var training float64
	for _, p := range phases {
		if !p.isEvaluation {
			p.misses = 0
			last, training = p, training+speeds[p.phaseKind].seconds(p)
		}
	}
	s, forward := speeds[last.phaseKind], float64(r.net.MACs())
	perImage := (s.perExample + s.perMiss) / (last.macs + last.missMACs) * (forward + r.loadingMACs())
	switch {
	case len(r.job.Folds) > 0: // each model also finds the prototypes of its training images
		images := d.Train + (len(r.job.Folds)+1)*min(d.Train, novelty.MaxPrototypes)
		seconds = float64(images) * perImage * float64(r.usedCores()) / float64(threads.Cores())
	case r.job.Recipe.CrossValidates(): // the coordinator trains a head for each fold
		seconds = float64(float64(d.Folds-1)*training) + float64(float64((d.Folds+1)*r.net.NumParams())*secondsPerFoldParameter)
	}
	if r.job.Recipe.Taught() {
		seconds += float64(float64(d.Test) * (perImage + speeds[phaseKind{}].perMiss))
	}
	return seconds
}
