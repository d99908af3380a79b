package job

import (
	"math"

	"convoy/internal/zoo"
	"convoy/nn"
)

// This file has the defaults of pretrained networks with zoo.Model.Probe. The backbone is frozen,
// and the head is a logistic regression on standardised features with an L2 penalty. That problem is
// convex, and Adam with a rate that falls to 0 ends near its one solution, whatever the seed is.
const (
	// probeC is C of scikit-learn's LogisticRegression, which minimises C·Σ loss + ‖weights‖²/2.
	// For the mean loss of N examples, that is a weight decay of 1/(C·N).
	probeC = 0.1
	// The head takes probeSteps steps in probeEpochs epochs. If the batch is too small for that, it
	// takes more steps in fewer epochs.
	probeSteps, probeEpochs, fewestProbeEpochs = 480, 30, 10
	// probeRate suits probeSteps steps. More steps are noisier, and need not be as large.
	probeRate = 0.01
	// The features have mean 0, so only the biases can say that a class is rare. They have far to go.
	probeBiasFactor = 30

	// afterProbeRate is the head's rate while layers of the backbone train in batches of tuningBatch.
	afterProbeRate = 0.001
)

// afterProbe is the stage in which layers of the backbone train. The head's penalty would wipe out
// their weights, whose gradients are small.
var afterProbe = Stage{BackboneLRFactor: [2]float32{0.003, 0.03}, NoBackboneDecay: true}

// freezeBackbone freezes all of the backbone, or with a higher effort all but its last blocks.
func (f *draft) freezeBackbone() {
	frozen := nn.Backbone
	if f.Effort > 1 {
		frozen = zoo.DINOv2FreezeAllButLastTwoBlocks
	}
	if f.Effort > 1 || !f.stagesTrainBackbone() {
		choose(f, OriginWeights, "model.freeze", &f.Weights.Freeze, []string{frozen})
	}
	if f.origin != nil { // the pass through the backbone takes nearly all of the time
		choose(f, OriginWeights, "precision", &f.Precision, PrecisionInt16)
	}
}

// probeBatchFor returns the batch with which a head takes about probeSteps steps.
func probeBatchFor(d Data) int {
	return min(max(ceilDiv(d.Train, probeSteps/probeEpochs), 2), defaultBatch)
}

func (f *draft) chooseProbeOptimizer() {
	if !f.LastBatch.Drop { // a step on a few examples would count as much as any other
		choose(f, OriginWeights, "share_last", &f.LastBatch.Share, true)
	}
	f.choosePenalty(f.data)
}

// chooseProbeStages chooses the epochs, the learning rate and the stages.
func (f *draft) chooseProbeStages() {
	d, headOnly := f.data, f.headOnly()
	perEpoch := max(1, f.Recipe(d).Sequence().BatchesPerEpoch())
	epochs := min(max(ceilDiv(probeSteps, perEpoch), fewestProbeEpochs), probeEpochs)
	if headOnly && f.Augment != f.Augment.flips() { // each epoch is a pass through the backbone
		epochs = fewestProbeEpochs
	}
	head := f.chooseEpochs(d, epochs, headOnly)
	first := probeRate * min(math.Sqrt(probeSteps/(head*float64(perEpoch))), 1)
	rate := afterProbeRate * math.Sqrt(float64(f.Batch)/tuningBatch)
	rate *= f.Optimizer.rateFactor()
	if f.Optimizer.muon() {
		first *= muonFactor
	}
	f.headThen(afterProbe, d, head, first, rate, headOnly)
}

// choosePenalty chooses Adam with the weight decay of probeC. AdamW, if the file names it, keeps its
// own: that is not the gradient of a penalty.
func (f *draft) choosePenalty(d Data) {
	o := &f.Optimizer
	if !o.Nesterov && f.claim(OriginWeights, "optimizer.type", "optimizer.momentum") {
		o.Type, o.Momentum = OptimizerAdam, 0
	}
	f.chooseOptimizer()
	if o.canonical().Type != OptimizerAdamW && !o.muon() {
		choose(f, OriginWeights, "optimizer.weight_decay", &o.WeightDecay, twoDigits(1/(probeC*float64(max(d.Train, 1)))))
		choose(f, OriginWeights, "optimizer.decay_biases", &o.DecayBiases, false)
	}
	if o.adam() {
		choose(f, OriginWeights, "optimizer.clip_norm", &o.ClipNorm, 0) // it would shift the balance of loss and penalty
		choose(f, OriginWeights, "optimizer.bias.lr_factor", &o.Bias.LRFactor, Given(probeBiasFactor))
	}
}

func ceilDiv(a, b int) int { return (a + b - 1) / b }
