package onnx

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/numeric/floats"
	"convoy/nn"
)

// HeadBytes is the number of a file's first bytes that Is needs.
const HeadBytes = 9

// Is reports whether a file begins as an ONNX model of any program does: with the version of the
// format, and then the producer or, without one, the graph. The length that begins a safetensors
// file may look the same, but ends in zeros.
func Is(head []byte) bool {
	const version, oldest, newest = 1 << 3, 3, 20
	return len(head) >= HeadBytes && head[0] == version && head[1] >= oldest && head[1] <= newest &&
		(head[2] == modelProducer<<3|bytesWire || head[2] == modelGraph<<3|bytesWire) && string(head[4:HeadBytes]) != "\x00\x00\x00\x00{"
}

// File is the metadata and the weights of an ONNX file. It has no nodes: Params is told the network.
type File struct {
	Producer string
	Meta     map[string]string

	tensors map[string][]byte // those of float32
	codes   [][]byte          // of the RBF layers, in order
}

// codesName begins the name of an RBF layer's tensor. The number after it depends on the release.
const codesName = "codes"

func isCodes(name string) bool {
	return strings.HasPrefix(name, codesName+"_") && !strings.Contains(name, ".")
}

// Decode reads any ONNX file. The result shares its memory.
func Decode(file []byte) (*File, error) {
	f := &File{Meta: map[string]string{}, tensors: map[string][]byte{}}
	hasGraph := false
	err := message(file).each(func(field int, content message) (err error) {
		switch field {
		case modelProducer:
			f.Producer = string(content)
		case modelMetadata:
			var key, value message
			err = content.pick(map[int]*message{entryKey: &key, entryValue: &value})
			f.Meta[string(key)] = string(value)
		case modelGraph:
			hasGraph, err = true, content.each(f.addInitializer)
		}
		return err
	})
	if err != nil || !hasGraph {
		return nil, errMalformed
	}
	return f, nil
}

// addInitializer takes a field of the graph.
func (f *File) addInitializer(field int, content message) error {
	if field != graphInitializer {
		return nil
	}
	var name, elements, values message
	err := content.pick(map[int]*message{tensorName: &name, tensorType: &elements, tensorData: &values})
	switch {
	case !slices.Equal(elements, message{float32Type}):
	case isCodes(string(name)):
		f.codes = append(f.codes, values)
	default:
		f.tensors[string(name)] = values
	}
	return err
}

// Params returns the parameters that Encode was given with the same model and net. Encode stores
// every tensor unchanged, so they have the same bits.
func (f File) Params(model nn.Chain, net *nn.Net) ([]float32, error) {
	g := &graph{tensors: net.Tensors(), params: floats.Make(net.NumParams()), from: &f}
	g.layer(model, value{Shape: net.Input()})
	return g.params, g.err
}

// take reads a tensor into values.
func (f *File) take(name string, values []float32) error {
	content := f.tensors[name]
	if isCodes(name) && len(f.codes) > 0 {
		content, f.codes = f.codes[0], f.codes[1:]
	}
	if len(content) != 4*len(values) {
		return fmt.Errorf("it has no tensor %q with %d values of float32", name, len(values))
	}
	copy(floats.Bytes(values), content)
	return nil
}
