// Package classifier finds the parameters of a network that belong to single classes, and moves them
// when a job starts from weights that were trained on other classes.
package classifier

import (
	"slices"
	"strings"

	"convoy/internal/formats/classnames"
	"convoy/models/outputs"
	"convoy/nn"
)

// layer is the tensors whose names differ only in their last part.
type layer struct {
	name    string
	dims    []int // of its weights
	tensors []string
}

// head returns the last layers, each of which has an output for each class.
func head(tensors []nn.Tensor, classes int) []layer {
	var layers []layer
	for _, t := range tensors {
		name, last := split(t.Name)
		if len(layers) == 0 || layers[len(layers)-1].name != name {
			layers = append(layers, layer{name: name, dims: t.Dims})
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

func split(name string) (layer, tensor string) {
	dot := strings.LastIndexByte(name, '.')
	return name[:max(dot, 0)], name[dot+1:]
}

// Layers returns the names of the last layers of a network that have an output for each class, or its
// one logit.
func Layers(net *nn.Net) (names []string) {
	for _, l := range head(net.Tensors(), outputs.NumHeadOutputs(net)) {
		names = append(names, l.name)
	}
	return names
}

// ByClass reports whether a tensor of such a layer has a row for each class. The statistics of
// nn.StandardizedLinear have none.
func ByClass(tensor string) bool {
	_, last := split(tensor)
	return !strings.HasPrefix(last, "input_")
}

// Tensors returns the names of the tensors that have a row for each class, also in auxiliary
// classifiers. It returns nil if moving these rows would not move the outputs: in a second layer that
// mixes channels, as in NiN, the columns would have to move too.
func Tensors(net *nn.Net) (names []string) {
	infos := map[string]nn.Info{}
	for _, info := range net.Layers() {
		infos[info.Name] = info
	}
	for _, branch := range branches(net, infos) {
		mixing := 0
		for _, l := range head(branch, net.Classes()) {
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
	return slices.DeleteFunc(names, func(name string) bool { return !ByClass(name) })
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

// CopyRows gives each class its row of a tensor. rows has the row of from for each class. It leaves the
// classes with classnames.Unknown as they are.
func CopyRows(to, from []float32, rows []int32) {
	n := len(to) / len(rows)
	for class, row := range rows {
		if row != classnames.Unknown {
			copy(to[class*n:][:n], from[int(row)*n:])
		}
	}
}
