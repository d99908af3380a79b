package models

import (
	"fmt"
	"slices"

	"convoy/internal/job/outputs"
	"convoy/internal/numeric/fmath"
	"convoy/internal/target"
	"convoy/job"
	"convoy/nn"
)

// findHeadLayer returns the network's last layer with parameters, and the
// parameter-free layers that follow it. It ignores auxiliary classifiers.
func findHeadLayer(net *nn.Net) (head nn.Info, layersAfterHead []nn.Info) {
	for _, l := range net.Layers() {
		switch {
		case l.Auxiliary:
		case l.Params > 0:
			head, layersAfterHead = l, nil
		default:
			layersAfterHead = append(layersAfterHead, l)
		}
	}
	return head, layersAfterHead
}

// A taskHeadPolicy holds the constraints and the initialisation for a network's final
// layers that depend on the task: single-label classification, multi-label
// classification or regression.
type taskHeadPolicy struct {
	// forbiddenFinalLayerTypes lists the activations that must not follow the
	// network's head, because their output range is too narrow for the task.
	forbiddenFinalLayerTypes []string
	// initHeadParams adjusts the initial parameters of the network's head for
	// the task. It is nil if the task needs no adjustment.
	initHeadParams func(net *nn.Net, params []float32)
}

// These activation types have a limited output range, so a network that ends in
// one cannot produce every logit or regression value. Each of
// lowerBoundedActivations is bounded at least from below.
var (
	nonNegativeActivations  = []string{"relu", "relu6", "sigmoid", "hard_sigmoid"}
	lowerBoundedActivations = append([]string{"tanh", "scaled_tanh", "gelu", "silu", "hard_swish"}, nonNegativeActivations...)
)

func headPolicyForTask(kind target.Kind) taskHeadPolicy {
	return target.Choose(kind, taskHeadPolicy{}, taskHeadPolicy{nonNegativeActivations, initMultiLabelPriorBias}, taskHeadPolicy{lowerBoundedActivations, zeroInitRegressionHead})
}

// checkFinalActivations returns an error if the network ends in an activation
// whose output range is too narrow for the job's targets, such as a ReLU after
// a regression head.
func checkFinalActivations(net *nn.Net, r job.Recipe) error {
	kind := r.Data.Kind()
	// A job with a PyTorch-style criterion passes the network's outputs to
	// the loss as they are, like PyTorch, so any final activation is
	// allowed.
	if !r.Criterion.IsZero() {
		return nil
	}
	_, after := findHeadLayer(net)
	for _, l := range after {
		final := fmt.Sprintf("the final layer %s (%s)", l.Name, l.Type)
		switch {
		case slices.Contains(headPolicyForTask(kind).forbiddenFinalLayerTypes, l.Type):
			return kind.Refuse(target.OwnLoss, final)
		case slices.Contains(nonNegativeActivations, l.Type) && outputs.NumHeadOutputs(net) < net.Classes():
			return fmt.Errorf("%s gives no negative values, but a single output needs them, as a logit or as a standardised target: remove that layer", final)
		}
	}
	return nil
}

// zeroInitRegressionHead sets the weights and biases of a trainable linear head
// to zero, so that a regression starts by predicting a constant: the mean of
// the standardised targets. Random weights would add noise as large as the
// targets, which a short job does not unlearn.
func zeroInitRegressionHead(net *nn.Net, params []float32) {
	last, _ := findHeadLayer(net)
	if tensors := net.Tensors(); last.Out.C == net.Classes() && !tensors[len(tensors)-1].Frozen {
		weights, biases := layerWeightsAndBiases(net, last.Name, params)
		clear(weights)
		clear(biases)
	}
}

// initMultiLabelPriorBias lowers the biases of a multi-label head, so that the
// untrained network predicts about two labels per example (Lin et al., "Focal
// loss for dense object detection", 2017, section 3.3). Otherwise the many
// absent classes would make the first gradients large.
func initMultiLabelPriorBias(net *nn.Net, params []float32) {
	last, _ := findHeadLayer(net)
	if _, biases := layerWeightsAndBiases(net, last.Name, params); len(biases) == net.Classes() {
		for i := range biases {
			biases[i] -= float32(fmath.Log(float64(len(biases)) / 2))
		}
	}
}
