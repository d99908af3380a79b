package weights

import (
	"fmt"
	"slices"
	"strings"

	"convoy/checkpoint"
	"convoy/gradient"
	"convoy/internal/modelfile"
	"convoy/nn"
)

// layer is the tensors of a network or a file whose names differ only in their last part.
type layer struct {
	name    string
	tensors []array
	spelled string // the name of a file's layer as the models have it

	// These describe the layers of a network.
	first       bool // a convolution that sees all channels of the image
	anyChannels bool // their number is not known yet
	main        bool // see markMain
	head        bool // this and all later layers have an output for each class
	convolves   bool // also if its weights are a matrix
	whitens     bool
	auxiliary   bool
}

// array is a tensor of a layer.
type array struct {
	name   string // such as "bias"
	dims   []int
	values []float32
	unread error // why a file's tensor has no values
}

func (a array) len() int { return gradient.Tensor{Dims: a.dims}.Len() }

// inert are the tensors that no result depends on: the counter of PyTorch's batch normalisation,
// and the token that hides patches in DINOv2's pretraining.
var inert = []string{"num_batches_tracked", "mask_token"}

// split separates the name of a layer from that of its tensor.
func split(name string) (layer, tensor string) {
	dot := strings.LastIndexByte(name, '.')
	return name[:max(dot, 0)], name[dot+1:]
}

// layersIn groups tensors by layer, in their order.
func layersIn(w checkpoint.Weights) (layers []*layer) {
	named := map[string]*layer{}
	add := func(full string, a array) {
		var name string
		if name, a.name = split(full); slices.Contains(inert, a.name) {
			return
		}
		if a.name == "layer_scale" && len(a.dims) == 3 && a.len() == a.dims[0] { // as torchvision has it
			a.name, a.dims = "gamma", a.dims[:1]
		}
		if named[name] == nil {
			named[name] = &layer{name: name}
			layers = append(layers, named[name])
		}
		named[name].tensors = append(named[name].tensors, a)
	}
	unread := w.Unread
	for i := range len(w.Tensors) + 1 {
		for ; len(unread) > 0 && unread[0].Before <= i; unread = unread[1:] {
			a := array{dims: unread[0].Dims, unread: unread[0].Why}
			if len(a.dims) == 0 {
				a.dims = unknownDims
			}
			add(unread[0].Name, a)
		}
		if i < len(w.Tensors) {
			t := w.Tensors[i]
			add(t.Name, array{dims: t.Value.Shape(), values: t.Value.Float32s()})
		}
	}
	return unfolded(layers, named)
}

// unfolded gives a layer that an export has twice the tensors with which it was trained.
func unfolded(layers []*layer, named map[string]*layer) []*layer {
	return slices.DeleteFunc(layers, func(l *layer) bool {
		name, twice := strings.CutSuffix(l.name, modelfile.Unfolded)
		if !twice || named[name] == nil {
			return false
		}
		named[name].tensors = l.tensors
		return true
	})
}

// unknownDims stands for the shape of an unread tensor whose file does not tell it.
var unknownDims = []int{0}

func tensorsOf(net *nn.Net, params []float32) (tensors []checkpoint.Named) {
	for _, t := range net.Tensors() {
		tensors = append(tensors, checkpoint.NewNamed(t.Name, t.Dims, params[t.Offset:][:t.Len]))
	}
	return tensors
}

// layersOf returns the layers of a network that have tensors. Their values are windows of
// params, unless that is nil.
func layersOf(net *nn.Net, params []float32) (layers []*layer) {
	infos := map[string]nn.Info{}
	for _, i := range net.Layers() {
		infos[i.Name] = i
	}
	for _, t := range net.Tensors() {
		name, tensor := split(t.Name)
		if len(layers) == 0 || layers[len(layers)-1].name != name {
			layers = append(layers, &layer{name: name})
		}
		l, a := layers[len(layers)-1], array{name: tensor, dims: t.Dims}
		if params != nil {
			a.values = params[t.Offset:][:t.Len]
		}
		l.tensors = append(l.tensors, a)
	}
	head := classifierLayers(net)
	for i, l := range layers {
		dims := l.dims()
		l.head, l.whitens, l.auxiliary = slices.Contains(head, l.name), infos[l.name].Type == "whiten", infos[l.name].Auxiliary
		l.convolves = len(dims) == 4 || infos[l.name].Conv != nil
		l.first = i == 0 && len(dims) == 4 && dims[1] == net.Input().C
	}
	markMain(layers)
	return layers
}

// markMain marks the layers that pretrained weights are expected to cover: all but the
// classifier. That is the head, and the fully connected layers after the last convolution,
// which may depend on the size of the images.
func markMain(layers []*layer) {
	own := slices.DeleteFunc(slices.Clone(layers), func(l *layer) bool { return l.head || l.auxiliary || l.whitens })
	end := len(own)
	for i, l := range slices.Backward(own) {
		if l.convolves {
			own = own[:end]
			break
		} else if len(l.dims()) == 2 {
			end = i
		}
	}
	for _, l := range own {
		l.main = true
	}
}

// size returns the number of the layer's values.
func (l *layer) size() (n int) {
	for _, a := range l.tensors {
		n += a.len()
	}
	return n
}

func (l *layer) tensor(name string) *array {
	if i := slices.IndexFunc(l.tensors, func(a array) bool { return a.name == name }); i >= 0 {
		return &l.tensors[i]
	}
	return nil
}

// fullName returns the name that one of the layer's tensors has in a file.
func (l *layer) fullName(a array) string { return strings.TrimPrefix(l.name+"."+a.name, ".") }

// dims returns the shape of the layer's weights, or of its first tensor if it has none.
func (l *layer) dims() []int {
	if w := l.tensor("weight"); w != nil {
		return w.dims
	}
	return l.tensors[0].dims
}

// fits reports whether a network's layer can take a file's: they have tensors in common, and
// all of those have matching shapes.
func (l *layer) fits(from *layer) bool {
	if from == nil || !l.takes(l.dims(), from.dims()) {
		return false
	}
	common := false
	for _, to := range l.tensors {
		if a := from.tensor(to.name); a != nil {
			if !l.takes(to.dims, a.dims) {
				return false
			}
			common = true
		}
	}
	return common
}

func (l *layer) takes(to, from []int) bool {
	switch {
	case len(from) == 4 && len(to) == 2: // timm writes VGG's fully connected layers as convolutions
		return to[0] == from[0] && to[1] == from[1]*from[2]*from[3]
	case len(from) == 2 && len(to) == 4 && !numbered(l.name): // and MobileNetV3's, unlike torchvision
		return slices.Equal(to, []int{from[0], from[1], 1, 1})
	case len(from) == 4 && len(to) == 4 && l.first && (from[1] == 1 || from[1] == 3 || l.anyChannels):
		return to[0] == from[0] && slices.Equal(to[2:], from[2:])
	}
	return slices.Equal(to, from)
}

// adapt converts kernels to another number of input channels, as timm's adapt_input_conv
// does. For one channel it adds them. Otherwise it repeats and scales them.
func adapt(to, from array) {
	want, have, area := to.dims[1], from.dims[1], to.dims[2]*to.dims[3]
	for i := range to.values {
		kernels := from.values[i/(want*area)*have*area+i%area:]
		if want == 1 {
			to.values[i] = kernels[0] + kernels[area] + kernels[2*area]
		} else {
			to.values[i] = kernels[i/area%want%have*area] * (float32(have) / float32(want))
		}
	}
}

// shape formats dimensions as 64×3×7×7.
func shape(dims []int) string {
	return strings.ReplaceAll(strings.Trim(fmt.Sprint(dims), "[]"), " ", "×")
}
