package resolve

import (
	"convoy/cluster/steptime"
	"convoy/gradient"
	"convoy/job"
	"convoy/models"
)

// These constants describe the hardware that an Estimate assumes. They are not measured, because the estimate
// chooses hyperparameters for plan_for, and a job must train the same model on every host.
const (
	assumedMACsPerCoreSecond  = 5e10  // multiply-adds per second and core, counted as for a direct convolution
	assumedLinkBandwidth      = 1e9   // the bandwidth of each link, in bits per second
	assumedStepLatencySeconds = 0.005 // the total message latency in one step
)

// An Estimate holds the computation and communication of a complete job. Its methods predict the job's time
// on a given number of hosts.
type Estimate struct {
	lastStageLayout   []gradient.Tensor // the parameter tensors as the last training stage uses them
	maxWorkersPerStep int               // the number of indivisible groups of micro-batches in a step

	featureMACs      float64 // the multiply-adds that fill the feature cache, including the teacher's logits
	dataParallelMACs float64 // the multiply-adds of all steps' micro-batches, which the hosts divide
	updateMACs       float64 // the multiply-adds of all optimizer updates, which every host repeats
	trainedLayerMACs float64 // the part of dataParallelMACs spent on training the layers that get gradients

	trainingSteps float64
	floatsPerLink float64 // the gradient elements that the complete job sends over one link
	usesBFloat16  bool    // gradients are sent as bfloat16 instead of float32
}

// EstimateOf counts the computation and communication of a resolved recipe.
func EstimateOf(r job.Recipe) (Estimate, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return Estimate{}, err
	}
	costs := Costs(r)
	if costs == nil {
		costs = []steptime.Cost{costWithoutFeatureCache(net, r)}
	}
	e, seq := Estimate{maxWorkersPerStep: steptime.Units(r), usesBFloat16: r.BFloat16()}, r.Sequence()
	e.featureMACs = costs[0].Teacher
	evaluated := float64(seq.At(seq.PerEpoch() - 1).Examples)
	for i, s := range steptime.Stages(r) {
		if e.lastStageLayout, err = s.Layout(net.Layout()); err != nil {
			return Estimate{}, err
		}
		c, steps := costs[i], float64(s.End-s.First)
		epochs := steps / float64(seq.TrainingPerEpoch())
		pass := func(p steptime.Pass, examples float64) {
			e.dataParallelMACs += float64(epochs * examples * p.Always)
			if p.CacheFillStage == i {
				e.featureMACs += float64(examples * p.Frozen)
			}
		}
		pass(c.Training, float64(seq.Trained()))
		pass(c.Evaluation, evaluated)
		stage, err := models.ForStage(net, s.Stage)
		if err != nil {
			return Estimate{}, err
		}
		e.trainedLayerMACs += float64(epochs * float64(seq.Trained()) * float64(3*int64(stage.MACs()-stage.Cut(false).MACs)))
		e.updateMACs += float64(steps * c.Update)
		form := r.Form(e.lastStageLayout) // a link carries the dense gradient twice: as a partial gradient and as the sum
		e.trainingSteps, e.floatsPerLink = e.trainingSteps+steps, e.floatsPerLink+float64(steps*float64(form.Sums+form.Len(r.Batch)))
	}
	return e, nil
}

// Arithmetic returns the seconds that the busiest host computes during the job, given the number of equal hosts
// and the cores of each.
func (e Estimate) Arithmetic(machines, cores int) float64 {
	busiest := float64(steptime.LargestShare(e.maxWorkersPerStep, machines)) / float64(e.maxWorkersPerStep)
	return (e.featureMACs/float64(machines) + float64(e.dataParallelMACs*busiest) + e.updateMACs) / (assumedMACsPerCoreSecond * float64(cores))
}

// MACs returns the multiply-adds of all forward and backward passes of the job, without the optimizer updates.
func (e Estimate) MACs() float64 { return e.featureMACs + e.dataParallelMACs }

// TrainedShare returns the fraction of the job's multiply-adds that is spent on training the layers that get
// gradients. The rest is spent in frozen first layers and in evaluations.
func (e Estimate) TrainedShare() float64 { return e.trainedLayerMACs / e.MACs() }

// Exchange returns the seconds that two or more hosts spend exchanging gradients during the job, on links of
// 1 Gbit/s. It assumes no overlap with the backward pass.
func (e Estimate) Exchange() float64 {
	bytes := e.floatsPerLink * float64(steptime.FloatBytes(e.usesBFloat16))
	return float64(e.trainingSteps*assumedStepLatencySeconds) + steptime.LinkSeconds(bytes, assumedLinkBandwidth)
}

// totalSeconds returns the job's estimated time for computation and communication on the given number of hosts.
func (e Estimate) totalSeconds(machines int) float64 {
	if machines == 1 {
		return e.Arithmetic(1, assumedCoresPerMachine)
	}
	return float64(e.Arithmetic(machines, assumedCoresPerMachine)) + e.Exchange()
}
