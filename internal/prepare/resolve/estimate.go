package resolve

import (
	"convoy/gradient"
	"convoy/internal/cluster/steptime"
	"convoy/job"
	"convoy/models"
)

// These constants describe the hardware that the estimate of a job's time
// assumes. They are not measured, because the estimate chooses hyperparameters
// for the job key plan_for, and a job must train the same model on every host.
const (
	// AssumedMACsPerCoreSecond is the assumed speed of one core, in
	// multiply-adds per second. The multiply-adds are counted as for a direct
	// convolution.
	AssumedMACsPerCoreSecond = 5e10
	// assumedLinkBitsPerSecond is the assumed bandwidth of each host's network
	// link, in bits per second.
	assumedLinkBitsPerSecond = 1e9
	// assumedStepLatencySeconds is the assumed total latency of the messages in
	// one training step.
	assumedStepLatencySeconds = 0.005
)

// A JobTimeEstimate holds the computation and communication of a complete job. Its
// methods predict the job's time on a given number of hosts.
type JobTimeEstimate struct {
	// lastStageParamTensors lists the network's parameter tensors, frozen or
	// trainable as in the job's last training stage.
	lastStageParamTensors []gradient.Tensor
	// maxWorkersPerStep is the number of indivisible groups of micro-batches in
	// a step, and so the largest number of workers that can share the step.
	maxWorkersPerStep int

	// featureCacheFillMACs counts the job's multiply-adds that fill the feature cache,
	// including those for the teacher's logits.
	featureCacheFillMACs float64
	// dataParallelMACs counts the multiply-adds of the micro-batches of all
	// steps. The hosts divide this work among themselves.
	dataParallelMACs float64
	// optimizerUpdateMACs counts the multiply-adds of all optimizer updates of the job.
	// Every host repeats this work.
	optimizerUpdateMACs float64
	// trainedLayerMACs is the part of dataParallelMACs that is spent on
	// training the layers that get gradients.
	trainedLayerMACs float64

	trainingSteps float64
	// totalGradientFloatsPerLink counts the gradient elements that the complete job sends
	// over one host's network link.
	totalGradientFloatsPerLink float64
	// sendsGradientsAsBF16 is true if the job sends gradients as bfloat16 instead of
	// float32.
	sendsGradientsAsBF16 bool
}

// EstimateJobTime counts the computation and communication of a resolved recipe.
func EstimateJobTime(r job.Recipe) (JobTimeEstimate, error) {
	net, err := models.ForRecipe(r)
	if err != nil {
		return JobTimeEstimate{}, err
	}
	costs := StageCosts(r)
	if costs == nil {
		costs = []steptime.StageCost{CostWithoutFeatureCache(net, r)}
	}
	e, seq := JobTimeEstimate{maxWorkersPerStep: steptime.WorkUnitsPerStep(r), sendsGradientsAsBF16: r.BFloat16()}, r.Sequence()
	e.featureCacheFillMACs = costs[0].TeacherLogitPassMACs
	evaluated := float64(seq.At(seq.PerEpoch() - 1).Examples)
	for i, s := range steptime.TrainingStages(r) {
		if e.lastStageParamTensors, err = s.Layout(net.Layout()); err != nil {
			return JobTimeEstimate{}, err
		}
		c, steps := costs[i], float64(s.End-s.First)
		epochs := steps / float64(seq.TrainingPerEpoch())
		pass := func(p steptime.ExampleCost, examples float64) {
			e.dataParallelMACs += float64(epochs * examples * p.UncacheableMACs)
			if p.FeatureCacheFillStageIndex == i {
				e.featureCacheFillMACs += float64(examples * p.FrozenLayerMACs)
			}
		}
		pass(c.PerTrainingExample, float64(seq.Trained()))
		pass(c.PerEvaluationExample, evaluated)
		stage, err := models.ForStage(net, s.Stage)
		if err != nil {
			return JobTimeEstimate{}, err
		}
		e.trainedLayerMACs += float64(epochs * float64(seq.Trained()) * float64(3*int64(stage.MACs()-stage.Cut(false).MACs)))
		e.optimizerUpdateMACs += float64(steps * c.OptimizerAndMessageMACsPerStep)
		e.trainingSteps += steps
		e.totalGradientFloatsPerLink += float64(steps * float64(steptime.FloatsPerLink(r, e.lastStageParamTensors)))
	}
	return e, nil
}

// ComputeSeconds returns the seconds that the busiest host computes during the job, given the number of equal hosts
// and the cores of each.
func (e JobTimeEstimate) ComputeSeconds(machines, cores int) float64 {
	busiest := float64(steptime.MaxUnitsPerWorker(e.maxWorkersPerStep, machines)) / float64(e.maxWorkersPerStep)
	return (e.featureCacheFillMACs/float64(machines) + float64(e.dataParallelMACs*busiest) + e.optimizerUpdateMACs) / (AssumedMACsPerCoreSecond * float64(cores))
}

// TotalForwardBackwardMACs returns the multiply-adds of all forward and backward passes of the job, without
// the optimizer updates.
func (e JobTimeEstimate) TotalForwardBackwardMACs() float64 {
	return e.featureCacheFillMACs + e.dataParallelMACs
}

// TrainedLayerMACFraction returns the fraction of the job's multiply-adds that is spent on training the layers that get
// gradients. The rest is spent in frozen first layers and in evaluations.
func (e JobTimeEstimate) TrainedLayerMACFraction() float64 {
	return e.trainedLayerMACs / e.TotalForwardBackwardMACs()
}

// CommunicationSeconds returns the seconds that two or more hosts spend exchanging gradients during the job, on links of
// 1 Gbit/s. It assumes no overlap with the backward pass.
func (e JobTimeEstimate) CommunicationSeconds() float64 {
	bytes := e.totalGradientFloatsPerLink * float64(steptime.WireBytesPerFloat(e.sendsGradientsAsBF16))
	return float64(e.trainingSteps*assumedStepLatencySeconds) + steptime.TransferSeconds(bytes, assumedLinkBitsPerSecond)
}

// totalSeconds returns the job's estimated time for computation and communication on the given number of hosts.
func (e JobTimeEstimate) totalSeconds(machines int) float64 {
	if machines == 1 {
		return e.ComputeSeconds(1, assumedCoresPerMachine)
	}
	return float64(e.ComputeSeconds(machines, assumedCoresPerMachine)) + e.CommunicationSeconds()
}
