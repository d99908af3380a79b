package models

import (
	"fmt"
	"math"
	"strings"

	"convoy/gradient"
	"convoy/job"
	"convoy/nn"
)

// balance changes a network's initial parameters to those of job.InitBalanced. It scales
// weights to a mean square of gain ÷ inputs, so that values keep their scale through many
// layers (He et al., "Delving deep into rectifiers", 2015, equation 10).
//
// After a ReLU no input is negative, and through many such layers all images become
// alike. To keep them apart, balance subtracts half of the mean of each output's weights.
// Since sigmoid(x) = (1 + tanh(x/2))/2, weights before and after a sigmoid are doubled, and
// biases subtract its mean output, ½. The last layer gets small weights, so that all
// classes start equal.
func balance(net *nn.Net, params []float32) {
	var main, auxiliary []nn.Info
	for _, l := range net.Layers() {
		if l.Auxiliary {
			auxiliary = append(auxiliary, l)
			continue
		}
		balanceLayers(net, weighted(auxiliary, "relu"), params)
		main, auxiliary = append(main, l), nil
	}
	balanceLayers(net, weighted(main, ""), params)
}

// weightedLayer is a convolution or a fully connected layer between others.
type weightedLayer struct {
	nn.Info
	before, after string // the relu or sigmoid next to it, or ""
}

func weighted(layers []nn.Info, before string) (list []weightedLayer) {
	for _, l := range layers {
		switch l.Type {
		case "conv", "linear":
			list = append(list, weightedLayer{Info: l, before: before})
			before = ""
		case "relu", "sigmoid":
			if n := len(list); n > 0 && list[n-1].after == "" {
				list[n-1].after = l.Type
			}
			before = l.Type
		case "tanh", "scaled_tanh":
			before = ""
		}
	}
	return list
}

func balanceLayers(net *nn.Net, layers []weightedLayer, params []float32) {
	answer := len(layers) - 1
	for ; answer > 0 && layers[answer].echoes(); answer-- {
		weights, biases := parametersOf(net, layers[answer].Name, params)
		clear(weights)
		clear(biases)
		for o := range biases {
			weights[o*len(biases)+o] = 1
		}
	}
	for i, l := range layers[:answer+1] {
		gain, first := 1., 0.
		switch {
		case i == answer:
			gain = 0.01
			if l.after == "relu" {
				first = 1 // a class that starts below 0 would never learn
			}
		case l.after == "relu":
			gain = 2
		case l.after == "sigmoid":
			gain = 4
		}
		l.begin(net, params, gain, first)
	}
}

// echoes reports whether a layer can pass each class on unchanged: a 1×1 convolution with
// as many outputs as inputs and a ReLU, as at the end of network in network.
func (l weightedLayer) echoes() bool {
	return l.after == "relu" && l.Params == l.Out.C*(l.Out.C+1)
}

// begin scales a layer's weights by their gain, and sets the biases so that the mean output
// is first.
func (l weightedLayer) begin(net *nn.Net, params []float32, gain, first float64) {
	weights, biases := parametersOf(net, l.Name, params)
	inputs := len(weights) / len(biases)
	common, mean := 0., 0. // the part of the weights' mean to subtract, and the mean input
	switch l.before {
	case "relu":
		common = 0.5
		gain /= 1 - 3/(4*math.Pi) // of the inputs' mean square, 1/π is the square of their mean
	case "sigmoid":
		mean = 0.5
		gain *= 4
	}
	var squares float64
	for _, w := range weights {
		squares += float64(float64(w) * float64(w))
	}
	scale := math.Sqrt(gain * float64(len(biases)) / squares)
	for o := range biases {
		of := weights[o*inputs : (o+1)*inputs]
		var sum float64
		for _, w := range of {
			sum += float64(w)
		}
		away := float64(common * sum / float64(inputs))
		for k, w := range of {
			of[k] = float32((float64(w) - away) * scale)
		}
		biases[o] = float32(first - float64(mean*sum*scale))
	}
}

// parametersOf returns a layer's weights and biases.
func parametersOf(net *nn.Net, layer string, params []float32) (weights, biases []float32) {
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

// canBalance returns an error if balance does not support a network: one that ends in
// penalties, one that keeps its scale by normalisation, one that lacks biases, one whose
// scale depends on gates, or one with tables, where outputs have different numbers of inputs.
func canBalance(net *nn.Net) error {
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
