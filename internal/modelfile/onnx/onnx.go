// Package onnx writes a trained network as an ONNX model, and reads its weights back.
//
// The graph is in inference mode: it has no dropout, and normalises by running statistics. Its
// input "images" is [batch][C][H][W], and its output "logits" is [batch][classes]. Equal networks
// give equal bytes. A new type of layer adds its rule in layers.go, windows.go or tokens.go, and a case
// to test/bench/torch/interop.py, which compares the results with ONNX Runtime's and OpenCV's.
//
// EncodeWithPreprocessing puts a card's preprocessing before the network, and its answers after it.
package onnx

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"slices"

	"convoy/gradient"
	"convoy/internal/job/outputs"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/target"
	"convoy/nn"
)

// The versions are old enough for the runtimes and converters in use.
const (
	irVersion = 8
	opset     = 17
)

// Encode returns the file of a network. net is built from model, and params are its parameters.
// The logits are those of the network minus the decoder's thresholds, divided by its temperature. A regression
// model has the output "values" in their place, and a model of two classes with a threshold has "labels" too.
func Encode(model nn.Chain, net *nn.Net, params []float32, d target.Decoder, metadata map[string]string) ([]byte, error) {
	g, in := newGraph(net, params), net.Input()
	out, _, err := g.network(model, net, value{name: "images", Shape: in})
	if err != nil {
		return nil, err
	}
	name, result := "logits", g.cooled(g.shifted(out, d), float32(d.Temperature))
	if d.Scales != nil {
		name, result = "values", g.restored(out, d.Scales)
	}
	g.body = g.body.bytes(graphNode, nodeProto("Identity", name, []string{result.name}, nil)).text(graphName, "convoy").
		bytes(graphInput, valueProto("images", float32Type, free("batch"), fixed(in.C), fixed(in.H), fixed(in.W))).
		bytes(graphOutput, valueProto(name, float32Type, free("batch"), fixed(out.C)))
	g.decision(d, out, free("batch"), fixed(out.C))
	return g.file(metadata)
}

func newGraph(net *nn.Net, params []float32) *graph {
	return &graph{tensors: net.Tensors(), params: params, body: make(message, 0, 4*len(params)+1<<18)}
}

// network adds all layers. It returns the logits, and the input of the last layer with weights.
func (g *graph) network(model nn.Chain, net *nn.Net, x value) (logits, features value, err error) {
	for _, l := range outputs.Flatten(model) {
		before, in := g.tensors, x
		x = g.layer(l, x)
		if slices.ContainsFunc(before[:len(before)-len(g.tensors)], func(t nn.Tensor) bool { return t.Role == gradient.Weight }) {
			features = in
		}
	}
	x = g.vector(x)
	if g.err == nil && (len(g.tensors) > 0 || x.C != net.Classes()) {
		g.err = fmt.Errorf("the ONNX graph leaves out %d tensors, and ends in %v for %d classes", len(g.tensors), x.Shape, net.Classes())
	}
	return x, features, g.err
}

// shifted subtracts a decoder's thresholds from logits, so that the usual rules give the model's decisions.
func (g *graph) shifted(logits value, d target.Decoder) value {
	if d.Shifts() == nil {
		return logits
	}
	return g.apply("Sub", logits, g.vectorOf(d.Shifts(), logits.C))
}

// cooled divides logits by a temperature, unless that is 0.
func (g *graph) cooled(logits value, temperature float32) value {
	if temperature == 0 {
		return logits
	}
	return g.apply("Div", logits, g.scalar(temperature))
}

// file returns the model of a complete graph.
func (g *graph) file(metadata map[string]string) ([]byte, error) {
	entries := lists.Map(slices.Sorted(maps.Keys(metadata)), func(key string) message { return entryProto(key, metadata[key]) })
	file := modelProto(g.body, entries)
	if len(file) > math.MaxInt32 {
		return nil, errors.New("the network needs more than the 2 GiB of an ONNX file: export it as safetensors")
	}
	return file, nil
}

// graph collects nodes and their constants.
type graph struct {
	body    message
	tensors []nn.Tensor // that no layer has taken yet
	params  []float32
	from    *File // if it is not nil, the layers read their tensors from it into params
	names   int   // given so far
	err     error
}

// value is the output of a node.
type value struct {
	nn.Shape
	name     string
	layout   layout
	afterPad bool // no convolution or pooling has followed the last Pad
}

// A layout is the axes of a value. Package nn makes no such difference.
type layout int

const (
	ofMaps   layout = iota // [batch][C][H][W]
	ofVector               // [batch][C]
	ofTokens               // [batch][H·W][C]
)

func (g *graph) name(kind string) string {
	g.names++
	return fmt.Sprintf("%s_%d", kind, g.names)
}

// node applies an operator to x and further inputs. The result has x's shape until the caller
// changes it.
func (g *graph) node(op string, x value, more []string, attributes ...message) value {
	in := append([]string{x.name}, more...)
	x.name = g.name(op)
	g.body = g.body.bytes(graphNode, nodeProto(op, x.name, in, attributes))
	return x
}

// apply is node without attributes.
func (g *graph) apply(op string, x value, more ...string) value { return g.node(op, x, more) }

// next takes the network's next tensor. Layers take them in the order of nn.Net.Tensors.
func (g *graph) next() (nn.Tensor, []float32) {
	t := g.tensors[0]
	g.tensors = g.tensors[1:]
	return t, g.params[t.Offset:][:t.Len]
}

// parameter stores the next tensor, with its own dimensions unless others are given.
func (g *graph) parameter(dims ...int) string {
	t, values := g.next()
	if dims == nil {
		dims = t.Dims
	}
	return g.weights(t.Name, values, dims...)
}

// weights stores values that may have been trained, or reads them.
func (g *graph) weights(name string, values []float32, dims ...int) string {
	if g.from == nil {
		return g.store(name, values, dims...)
	}
	g.err = cmp.Or(g.err, g.from.take(name, values))
	return name
}

func (g *graph) store(name string, values []float32, dims ...int) string {
	g.body = g.body.bytes(graphInitializer, tensorProto(name, float32Type, dims, floats.Bytes(values)))
	return name
}

func (g *graph) scalar(v float32) string { return g.store(g.name("scalar"), []float32{v}) }

func (g *graph) filled(n int, v float32) string {
	return g.store(g.name("vector"), slices.Repeat([]float32{v}, n), n)
}

func (g *graph) indices(values ...int) string { return g.int64s([]int{len(values)}, values...) }

// index stores a scalar.
func (g *graph) index(v int) string { return g.int64s(nil, v) }

func (g *graph) int64s(dims []int, values ...int) string {
	name, content := g.name("indices"), []byte{}
	for _, v := range values {
		content = binary.LittleEndian.AppendUint64(content, uint64(v))
	}
	g.body = g.body.bytes(graphInitializer, tensorProto(name, int64Type, dims, content))
	return name
}

// reshape gives each example other sides.
func (g *graph) reshape(x value, sides ...int) value {
	x.layout = ofMaps
	return g.apply("Reshape", x, g.indices(append([]int{0}, sides...)...))
}

func (g *graph) transpose(x value, perm ...int) value {
	return g.node("Transpose", x, nil, integers("perm", perm...))
}

// maps returns x as [batch][C][H][W].
func (g *graph) maps(x value) value {
	switch x.layout {
	case ofVector:
		return g.reshape(x, x.C, 1, 1)
	case ofTokens:
		return g.reshape(g.transpose(x, 0, 2, 1), x.C, x.H, x.W)
	}
	return x
}

// vector returns x as [batch][C·H·W].
func (g *graph) vector(x value) value {
	if x.layout == ofVector {
		return x
	}
	x = g.maps(x)
	x.Shape, x.layout = nn.Shape{C: x.Len(), H: 1, W: 1}, ofVector
	return g.apply("Flatten", x)
}

// Begins reports whether a file begins as those of Encode do: with any version of the format, and
// the producer's name.
func Begins(file io.Reader) bool {
	const versionBytes = 2
	want := message{}.text(modelProducer, producer)
	head := make([]byte, versionBytes+len(want))
	_, err := io.ReadFull(file, head)
	return err == nil && bytes.Equal(head[versionBytes:], want)
}
