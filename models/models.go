// Package models has the networks that Convoy trains by name. Each is written like the
// table in its paper. A new one is a file and its name in all. A test compares every layer
// with the papers' figures.
package models

import (
	"fmt"
	"slices"
	"strconv"
	"strings"

	"convoy/internal/text/suggest"
	"convoy/nn"
)

// Model is a named network.
type Model struct {
	Name   string
	Doc    string                     // one line
	Layers func(classes int) nn.Chain // the network for a number of classes
	Input  nn.Shape                   // the size in the paper; others can work too

	// Low and High are what the pixel values 0 and 255 become, if the paper defines a
	// range. Smaller images then get a border of pixel value 0 up to the size of Input.
	// If both are 0, the range is 0 to 1 and there is no border.
	Low, High float32

	// Divided is the network with the convolutions' channels divided by one of Divisors.
	// Both are nil if there are no such variants.
	Divided  func(divisor, classes int) nn.Chain
	Divisors []int

	// Auxiliary is the network with its auxiliary classifiers, nil if it has none.
	Auxiliary func(classes int) nn.Chain
}

// all lists the models in the order in which they are shown.
var all = []Model{
	leNet, leNetReLU, leNet5, leNet5Trained, alexNet, alexNet2012, vgg11, vgg13, vgg16, vgg19, nin, googLeNet,
	leNetBN, vgg11BN, vgg13BN, vgg16BN, vgg19BN,
	resNet18, resNet34, resNet50, resNet20, resNet32, resNet56, bookResNet18, denseNet121, bookDenseNet, mobileNetV2,
}

// All lists the models in the order in which they are shown.
func All() []Model { return slices.Clone(all) }

// Names lists the models' names.
func Names() []string {
	names := make([]string, len(all))
	for i, m := range all {
		names[i] = m.Name
	}
	return names
}

// Lookup finds a model by its name. vgg11/4 is the variant of vgg11 with a quarter of the
// channels. The error for an unknown name suggests the nearest one and lists all.
func Lookup(name string) (Model, error) {
	base, divisor, narrow := strings.Cut(name, "/")
	for _, m := range all {
		if m.Name == base && narrow {
			return m.divide(divisor)
		}
		if m.Name == base {
			return m, nil
		}
	}
	hint := ""
	if near := suggest.Closest(base, Names()); near != "" {
		hint = fmt.Sprintf(": did you mean %q?", near)
	}
	return Model{}, fmt.Errorf("no model is named %q%s; the models are %s", name, hint, strings.Join(Names(), ", "))
}

// divide returns the variant of m with the channels divided by divisor.
func (m Model) divide(divisor string) (Model, error) {
	if m.Divided == nil {
		return Model{}, fmt.Errorf("model %s has no narrower variants: leave out /%s", m.Name, divisor)
	}
	d, err := strconv.Atoi(divisor)
	if err != nil || !slices.Contains(m.Divisors, d) || strconv.Itoa(d) != divisor {
		return Model{}, fmt.Errorf("model %s/%s: the channels can be divided by %s", m.Name, divisor, listed(m.Divisors))
	}
	divided := m.Divided
	m.Name += "/" + divisor
	m.Layers = func(classes int) nn.Chain { return divided(d, classes) }
	m.Divided, m.Divisors = nil, nil
	return m, nil
}

// listed formats numbers as "2, 4 or 8".
func listed(numbers []int) string {
	var s strings.Builder
	for i, n := range numbers {
		switch {
		case i > 0 && i == len(numbers)-1:
			s.WriteString(" or ")
		case i > 0:
			s.WriteString(", ")
		}
		s.WriteString(strconv.Itoa(n))
	}
	return s.String()
}

// relu is a layer followed by ReLU.
func relu(l nn.Layer) nn.Chain { return nn.Chain{l, nn.ReLU{}} }

// named gives a layer the name that it has in other programs' files.
func named(name string, l nn.Layer) nn.Named { return nn.Named{Name: name, Layer: l} }

// block is a torch.nn.Sequential within a network.
func block(layers ...nn.Layer) nn.Block { return nn.Block{Layers: layers} }

// conv is a convolution before a normalisation: without a bias, and padded so that only the
// stride shrinks the maps.
func conv(out, kernel, stride int) nn.Conv {
	return nn.Conv{Out: out, Kernel: kernel, Stride: stride, Pad: kernel / 2, NoBias: true}
}

// imageNet is the input of the networks that were made for that set.
var imageNet = nn.Shape{C: 3, H: 224, W: 224}
