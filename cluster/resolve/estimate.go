package resolve

import (
	"convoy/cluster/steptime"
	"convoy/gradient"
	"convoy/job"
	"convoy/models"
)

// These describe the machines of an estimate. They are constants and not measurements, because a
// plan decides a job's bits.
const (
	coreMACs  = 5e10  // multiply-adds in a second, as a direct convolution counts them
	bandwidth = 1e9   // of a link, in bits per second
	latency   = 0.005 // seconds for the messages of a step
)

// An Estimate is the work of a whole job, from which its time on some machines follows.
type Estimate struct {
	layout []gradient.Tensor // in the last stage
	units  int               // the most workers that can share a step
	// These are multiply-adds: for the feature cache, for the micro-batches of all steps, and for
	// the updates, which each machine repeats.
	features, shared, repeated float64
	trained                    float64 // the part of shared in the layers that gradients reach
	steps, values              float64 // training steps, and the values that they send over one link
	rounded                    bool    // to bfloat16
}

// EstimateOf returns the estimate for a resolved recipe.
func EstimateOf(r job.Recipe) (Estimate, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return Estimate{}, err
	}
	costs := Costs(r)
	if costs == nil {
		costs = []steptime.Cost{uncached(net, r)}
	}
	e, seq := Estimate{units: steptime.Units(r), rounded: r.BFloat16()}, r.Sequence()
	e.features = costs[0].Teacher
	evaluated := float64(seq.At(seq.PerEpoch() - 1).Examples)
	for i, s := range steptime.Stages(r) {
		if e.layout, err = s.Layout(net.Layout()); err != nil {
			return Estimate{}, err
		}
		c, steps := costs[i], float64(s.End-s.First)
		epochs := steps / float64(seq.TrainingPerEpoch())
		pass := func(p steptime.Pass, examples float64) {
			e.shared += float64(epochs * examples * p.Always)
			if p.Since == i {
				e.features += float64(examples * p.Frozen)
			}
		}
		pass(c.Training, float64(seq.Trained()))
		pass(c.Evaluation, evaluated)
		stage, err := models.ForStage(net, s.Stage)
		if err != nil {
			return Estimate{}, err
		}
		e.trained += float64(epochs * float64(seq.Trained()) * float64(3*int64(stage.MACs()-stage.Cut(false).MACs)))
		e.repeated += float64(steps * c.Update)
		form := r.Form(e.layout) // a link carries the sums twice: as parts and as their total
		e.steps, e.values = e.steps+steps, e.values+float64(steps*float64(form.Sums+form.Len(r.Batch)))
	}
	return e, nil
}

// Arithmetic returns the seconds in which the busiest of some equal machines computes.
func (e Estimate) Arithmetic(machines, cores int) float64 {
	busiest := float64(steptime.LargestShare(e.units, machines)) / float64(e.units)
	return (e.features/float64(machines) + float64(e.shared*busiest) + e.repeated) / (coreMACs * float64(cores))
}

// MACs returns the multiply-adds of the job's passes, which its workers divide among themselves.
func (e Estimate) MACs() float64 { return e.features + e.shared }

// TrainedShare returns the share of the job's multiply-adds in the passes and layers that gradients
// reach. The rest is in frozen first layers and in evaluations.
func (e Estimate) TrainedShare() float64 { return e.trained / e.MACs() }

// Exchange returns the seconds in which two or more machines send gradients, on links of 1 Gbit/s.
// It counts no overlap with the backward pass.
func (e Estimate) Exchange() float64 {
	bytes := e.values * float64(steptime.FloatBytes(e.rounded))
	return float64(e.steps*latency) + steptime.LinkSeconds(bytes, bandwidth)
}

// seconds returns the job's time on some of the machines that a plan assumes.
func (e Estimate) seconds(machines int) float64 {
	if machines == 1 {
		return e.Arithmetic(1, planCores)
	}
	return float64(e.Arithmetic(machines, planCores)) + e.Exchange()
}
