package weights

import (
	"slices"
	"strings"

	"convoy/internal/formats/classnames"
	"convoy/internal/job/outputs"
	"convoy/nn"
)

// This file finds the parameters of a network that belong to single classes, and moves them
// when a job starts from weights that were trained on other classes.

// layerOf is the tensors whose names differ only in their last part.
type layerOf struct {
	name    string
	dims    []int // of its weights
	tensors []string
}

// classifierHead returns the last layers, each of which has an output for each class.
func classifierHead(tensors []nn.Tensor, classes int) []layerOf {
	var layers []layerOf
	for _, t := range tensors {
		name, last := split(t.Name)
		if len(layers) == 0 || layers[len(layers)-1].name != name {
			layers = append(layers, layerOf{name: name, dims: t.Dims})
		}
		l := &layers[len(layers)-1]
		l.tensors = append(l.tensors, t.Name)
		if last == "weight" {
			l.dims = t.Dims
		}
	}
	for i, l := range slices.Backward(layers) {
		switch {
		case l.dims[0] != classes:
			return layers[i+1:]
		case len(l.dims) == 2: // nothing before a fully connected layer belongs to classes
			return layers[i:]
		}
	}
	return layers
}

// classifierLayers returns the names of the last layers of a network that have an output for each class, or its
// one logit.
func classifierLayers(net *nn.Net) (names []string) {
	for _, l := range classifierHead(net.Tensors(), outputs.NumHeadOutputs(net)) {
		names = append(names, l.name)
	}
	return names
}

// hasClassRows reports whether a tensor of such a layer has a row for each class. The statistics of
// nn.StandardizedLinear have none.
func hasClassRows(tensor string) bool {
	_, last := split(tensor)
	return !strings.HasPrefix(last, "input_")
}

// ClassTensors returns the names of the tensors that have a row for each class, also in auxiliary
// classifiers. It returns nil if moving these rows would not move the outputs: in a second layer that
// mixes channels, as in NiN, the columns would have to move too.
func ClassTensors(net *nn.Net) (names []string) {
	infos := map[string]nn.Info{}
	for _, info := range net.Layers() {
		infos[info.Name] = info
	}
	for _, branch := range branches(net, infos) {
		mixing := 0
		for _, l := range classifierHead(branch, net.Classes()) {
			if info := infos[l.name]; info.Sparse || info.Conv != nil && info.Conv.Groups > 1 { // a row has its own inputs
				return nil
			}
			if len(l.dims) > 1 {
				mixing++
			}
			names = append(names, l.tensors...)
		}
		if mixing != 1 {
			return nil
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return !hasClassRows(name) })
}

// branches returns the tensors of the network itself, and then those of each auxiliary classifier.
func branches(net *nn.Net, infos map[string]nn.Info) [][]nn.Tensor {
	all, inAuxiliary := [][]nn.Tensor{nil}, false
	for _, t := range net.Tensors() {
		name, _ := split(t.Name)
		if infos[name].Auxiliary && !inAuxiliary {
			all = append(all, nil)
		}
		branch := 0
		if inAuxiliary = infos[name].Auxiliary; inAuxiliary {
			branch = len(all) - 1
		}
		all[branch] = append(all[branch], t)
	}
	return all
}

// CopyClassRows gives each class its row of a tensor. rows has the row of from for each class. It leaves the
// classes with classnames.Unknown as they are.
func CopyClassRows(to, from []float32, rows []int32) {
	n := len(to) / len(rows)
	for class, row := range rows {
		if row != classnames.Unknown {
			copy(to[class*n:][:n], from[int(row)*n:])
		}
	}
}
