package models

import (
	"fmt"
	"math"
	"strings"

	"convoy/gradient"
	"convoy/job"
	"convoy/nn"
)

// rebalanceInitialWeights rescales a network's random initial parameters in place, to
// implement job.InitBalanced. It scales each layer's weights to a mean square
// of gain ÷ fan-in, so that activations keep their scale through many layers
// (He et al., "Delving deep into rectifiers", 2015, equation 10).
//
// After a ReLU, no input is negative, so the activations of all images become
// alike over many layers. To keep them distinct, rebalanceInitialWeights subtracts
// half of the mean from each output unit's weights. Because sigmoid(x) = (1 +
// tanh(x/2))/2, it doubles the weights before and after a sigmoid, and sets the
// next biases to cancel the sigmoid's mean output of ½. The last layer gets
// small weights, so that all classes start with equal scores.
func rebalanceInitialWeights(net *nn.Net, params []float32) {
	var main, auxiliary []nn.Info
	for _, l := range net.Layers() {
		if l.Auxiliary {
			auxiliary = append(auxiliary, l)
			continue
		}
		rebalanceLayerWeights(net, collectConvAndLinearLayers(auxiliary, "relu"), params)
		main, auxiliary = append(main, l), nil
	}
	rebalanceLayerWeights(net, collectConvAndLinearLayers(main, ""), params)
}

// A convOrLinearLayer is a convolution or a fully connected layer, together with
// the activations before and after it, which determine the scale of its initial
// weights.
type convOrLinearLayer struct {
	nn.Info
	// inputActivation and outputActivation are the activations before and after
	// the layer: "relu", "sigmoid", or "" for any other activation or none.
	inputActivation, outputActivation string
}

func collectConvAndLinearLayers(layers []nn.Info, inputActivation string) (list []convOrLinearLayer) {
	for _, l := range layers {
		switch l.Type {
		case "conv", "linear":
			list = append(list, convOrLinearLayer{Info: l, inputActivation: inputActivation})
			inputActivation = ""
		case "relu", "sigmoid":
			if n := len(list); n > 0 && list[n-1].outputActivation == "" {
				list[n-1].outputActivation = l.Type
			}
			inputActivation = l.Type
		case "tanh", "scaled_tanh":
			inputActivation = ""
		}
	}
	return list
}

func rebalanceLayerWeights(net *nn.Net, layers []convOrLinearLayer, params []float32) {
	outputLayer := len(layers) - 1
	for ; outputLayer > 0 && layers[outputLayer].canInitAsIdentity(); outputLayer-- {
		weights, biases := layerWeightsAndBiases(net, layers[outputLayer].Name, params)
		clear(weights)
		clear(biases)
		for o := range biases {
			weights[o*len(biases)+o] = 1
		}
	}
	for i, l := range layers[:outputLayer+1] {
		gain, meanOutput := 1., 0.
		switch {
		case i == outputLayer:
			gain = 0.01
			if l.outputActivation == "relu" {
				// The output layer is followed by a ReLU, so its outputs start at 1. A
				// class whose score starts below 0 would get no gradient and never
				// learn.
				meanOutput = 1
			}
		case l.outputActivation == "relu":
			gain = 2
		case l.outputActivation == "sigmoid":
			gain = 4
		}
		l.rescaleInitialParams(net, params, gain, meanOutput)
	}
}

// canInitAsIdentity reports whether a final layer can be initialised to pass
// each class score through unchanged. That holds for a 1×1 convolution with as
// many outputs as inputs and a ReLU, as at the end of the Network in Network
// architecture.
func (l convOrLinearLayer) canInitAsIdentity() bool {
	return l.outputActivation == "relu" && l.Params == l.Out.C*(l.Out.C+1)
}

// rescaleInitialParams scales the layer's random weights to a mean square of
// gain ÷ fan-in, corrected for the preceding activation. It sets the biases so
// that the layer's mean output is meanOutput.
func (l convOrLinearLayer) rescaleInitialParams(net *nn.Net, params []float32, gain, meanOutput float64) {
	weights, biases := layerWeightsAndBiases(net, l.Name, params)
	inputs := len(weights) / len(biases)
	// centringFraction is the fraction of each output unit's mean weight
	// that is subtracted from its weights. meanInput is the mean input
	// value that the biases must cancel.
	centringFraction, meanInput := 0., 0.
	switch l.inputActivation {
	case "relu":
		centringFraction = 0.5
		// After a ReLU, the squared mean of the inputs is 1/π of their mean
		// square. Subtracting half of the mean weight removes ¾ of that
		// contribution, so the gain is raised to compensate.
		gain /= 1 - 3/(4*math.Pi)
	case "sigmoid":
		meanInput = 0.5
		gain *= 4
	}
	var squares float64
	for _, w := range weights {
		squares += float64(float64(w) * float64(w))
	}
	scale := math.Sqrt(gain * float64(len(biases)) / squares)
	for o := range biases {
		row := weights[o*inputs : (o+1)*inputs]
		var sum float64
		for _, w := range row {
			sum += float64(w)
		}
		away := float64(centringFraction * sum / float64(inputs))
		for k, w := range row {
			row[k] = float32((float64(w) - away) * scale)
		}
		biases[o] = float32(meanOutput - float64(meanInput*sum*scale))
	}
}

// layerWeightsAndBiases returns the subslices of params that hold the named
// layer's weights and biases. A result is nil if the layer has no such tensor.
func layerWeightsAndBiases(net *nn.Net, layer string, params []float32) (weights, biases []float32) {
	for _, t := range net.Tensors() {
		if t.Name[:strings.LastIndexByte(t.Name, '.')] != layer {
			continue
		}
		switch window := params[t.Offset : t.Offset+t.Len]; t.Role {
		case gradient.Weight:
			weights = window
		case gradient.Bias:
			biases = window
		}
	}
	return weights, biases
}

// checkSupportsBalancedInit returns an error if the weight initialisation
// job.InitBalanced does not support the network. It rejects networks with:
//
//   - RBF outputs, which are penalties instead of logits;
//   - normalisation layers, which already keep the activations' scale;
//   - layers without biases;
//   - gates, on which the activations' scale depends;
//   - convolutions with a connection table, whose outputs differ in fan-in.
func checkSupportsBalancedInit(net *nn.Net) error {
	tensors := map[string]bool{}
	for _, t := range net.Tensors() {
		tensors[t.Name] = true
	}
	for _, l := range net.Layers() {
		if l.Type == "rbf" {
			return fmt.Errorf("init %s is for networks that end in logits: choose %s or %s", job.InitBalanced, job.InitAuto, job.InitLeCun)
		}
		if l.Type == "batchnorm" || l.Type == "groupnorm" || l.Type == "layernorm" || l.MACs > 0 && !tensors[l.Name+".bias"] {
			return fmt.Errorf("init %s is for networks with biases and without normalisation: choose %s or %s", job.InitBalanced, job.InitAuto, job.InitHe)
		}
		if l.Type == "squeeze_excite" || l.Type == "gate" {
			return fmt.Errorf("init %s is for networks without %s: choose %s or %s", job.InitBalanced, l.Type, job.InitAuto, job.InitHe)
		}
		if l.Sparse {
			return fmt.Errorf("init %s is for convolutions without a table: choose %s or %s", job.InitBalanced, job.InitAuto, job.InitLeCun)
		}
	}
	return nil
}
