package onnx

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"math"
	"slices"

	"convoy/internal/job/card"
	"convoy/job"
	"convoy/nn"
)

// This file repeats package preprocess in ONNX's operators. test/bench/torch/interop_graph.py compares
// the two for each step, and test/bench/torch/interop_photos.py for published networks.

// GraphKey is in the metadata of a graph with preprocessing. It divides the steps of the card.
const GraphKey = "graph"

type graphJSON struct {
	Applies []string `json:"applies"`
	Omits   []string `json:"omits"`
}

// omitted are the steps that need more than a file's pixels, or more than ONNX's operators.
var omitted = []string{"orient", "background", "reduce", "figure"}

// EncodeWithPreprocessing is Encode for a graph that follows a card. Its input "image" is one image
// of any size, as [height][width][3] bytes, or floats if TakesValues says so. See answers for its outputs.
func EncodeWithPreprocessing(model nn.Chain, net *nn.Net, params []float32, c *card.Card, metadata map[string]string) ([]byte, error) {
	if err := c.Input.CheckRepeatable("export the network alone, and apply that code before it"); err != nil {
		return nil, err
	}
	if n := c.Input.Channels; n != 1 && n != 3 {
		return nil, fmt.Errorf("the network takes %d channels, but an RGB image gives 1 or 3: export it without preprocessing", n)
	}
	if c.Input.Values != (job.Values{}) && !TakesValues(c.Input) {
		return nil, errors.New("the model scales each file by its bit depth (intensity full), which a graph cannot know: export it without preprocessing, or train it with a fixed window such as `--intensity 0:65535`")
	}
	g := newGraph(net, params)
	x, weights := g.views(value{name: g.normalised(g.fitted(g.rgb("image", c.Input), c.Input), c.Input), Shape: net.Input()}, nn.Views(c.Input.Views))
	logits, features, err := g.network(model, net, x)
	if err != nil {
		return nil, err
	}
	g.body = g.body.text(graphName, "convoy").bytes(graphInput, imageInput("image", c.Input))
	if err := g.answers(c, logits, features, weights); err != nil {
		return nil, err
	}
	var steps graphJSON
	for _, step := range c.Input.Steps() {
		if slices.Contains(omitted, step) {
			steps.Omits = append(steps.Omits, step)
		} else {
			steps.Applies = append(steps.Applies, step)
		}
	}
	text, err := json.Marshal(steps)
	if err != nil {
		return nil, err
	}
	all := map[string]string{GraphKey: string(text)}
	maps.Copy(all, metadata)
	return g.file(all)
}

// op is apply for tensors that are not a layer's.
func (g *graph) op(op, first string, more ...string) string {
	return g.apply(op, value{name: first}, more...).name
}

// opWith is op with an attribute.
func (g *graph) opWith(attribute message, op, first string, more ...string) string {
	return g.node(op, value{name: first}, more, attribute).name
}

func (g *graph) cast(x string, elements int) string {
	return g.opWith(integer("to", elements), "Cast", x)
}

func (g *graph) vectorOf(values []float32, dims ...int) string {
	return g.store(g.name("vector"), values, dims...)
}

// Luma has the shares of red, green and blue in Pillow's grey. Their products with pixels, and the
// sum of those, are exact in float32.
var Luma = [3]float32{19595. / (1 << 16), 38470. / (1 << 16), 7471. / (1 << 16)}

// fitted returns the pixels [C][Height][Width] of an image, as floats from 0 to 255.
func (g *graph) fitted(image string, in card.Input) string {
	shape := g.op("Shape", image)
	p := picture{channels: in.Channels, size: [2]string{g.op("Gather", shape, g.index(rows)), g.op("Gather", shape, g.index(columns))}}
	if in.Channels == 1 {
		image = g.rounded(g.op("MatMul", g.cast(image, float32Type), g.vectorOf(Luma[:], 3, 1)))
	}
	p.pixels = g.opWith(integers("perm", 2, 0, 1), "Transpose", image)

	given, d := in.Job()
	examples, size := [2]int{d.Height, d.Width}, [2]int{in.Height, in.Width}
	oneSize := in.WidthFirst || in.Stored != [2]int{} || in.Figure.Box > 0
	if oneSize || given.Fit == "" {
		if oneSize {
			p.pixels = g.squashed(p, examples)
		} else {
			p.pixels = g.centre(p, examples)
		}
		if given.Fit == "" && examples == size {
			return p.pixels
		}
		p.size = [2]string{g.index(d.Height), g.index(d.Width)}
	}
	if given.Fit == "" {
		return g.squashed(p, size)
	}
	height, width := given.Scaled(d)
	return g.fit(p, in, [2]int{height, width})
}

// squashed resizes bilinearly, the width first.
func (g *graph) squashed(p picture, size [2]int) string {
	return g.multiplied(g.weighed(p, g.wholly(size), job.FilterBilinear), columns, rows)
}

// centre resizes the largest box in the middle that has the proportions of size.
func (g *graph) centre(p picture, size [2]int) string {
	box := p
	for side, from := range p.size {
		proportional := g.op("Div", g.op("Mul", p.size[1-side], g.index(size[side])), g.index(size[1-side]))
		box.size[side] = g.op("Min", from, g.op("Max", proportional, g.index(1)))
		first := g.op("Div", g.op("Sub", from, box.size[side]), g.index(2))
		box.pixels = g.slice(box.pixels, side, first, g.op("Add", first, box.size[side]))
	}
	return g.resized(box, g.wholly(size), job.FilterBilinear)
}

// fit resizes an image as in.Fit says, and keeps its centre or adds bars.
func (g *graph) fit(p picture, in card.Input, scaled [2]int) string {
	var axes [2]axis
	for side, to := range g.scaledSize(p.size, in.Fit, scaled) {
		room := [2]int{in.Height, in.Width}[side]
		keep := g.op("Min", to, g.index(room))
		cut := g.op("Sub", to, keep)
		if in.Rounding == job.RoundEven { // half of an odd number then goes up if it would be odd
			cut = g.op("Add", cut, g.op("Mod", g.op("Div", cut, g.index(2)), g.index(2)))
		}
		bar := g.op("Div", g.op("Sub", g.index(room), keep), g.index(2))
		axes[side] = axis{to: to, room: room, kept: g.op("Add", g.counting(room), g.op("Sub", g.op("Div", cut, g.index(2)), bar))}
	}
	pixels := g.resized(p, axes, in.Filter)
	if in.Fit != job.FitPad && in.Fit != job.FitBorder {
		return pixels
	}
	inside := func(a axis) string {
		return g.op("And", g.op("GreaterOrEqual", a.kept, g.index(0)), g.op("Less", a.kept, a.to))
	}
	bars := make([]float32, in.Channels)
	if in.Fit == job.FitBorder {
		for c, mean := range in.Mean {
			bars[c] = float32(math.RoundToEven(255 * min(max(mean, 0), 1)))
		}
	}
	if in.Order == job.OrderBGR {
		slices.Reverse(bars)
	}
	shown := g.op("And", g.op("Unsqueeze", inside(axes[rows]), g.indices(1)), inside(axes[columns]))
	return g.op("Where", shown, pixels, g.vectorOf(bars, in.Channels, 1, 1))
}

// scaledSize returns the size that an image is resized to, before its centre is taken.
func (g *graph) scaledSize(from [2]string, fit string, scaled [2]int) (to [2]string) {
	switch {
	case fit == job.FitSquash:
		return [2]string{g.index(scaled[rows]), g.index(scaled[columns])}
	case fit == job.FitCrop && scaled[rows] == scaled[columns]:
		shorter := g.op("Min", from[rows], from[columns])
		for side, n := range from {
			to[side] = g.op("Div", g.op("Mul", n, g.index(scaled[side])), shorter)
		}
		return to
	}
	// Where a side comes to a half, the rounding errors of float64 decide, as they do in timm.
	var sides, ratios [2]string
	for side, n := range from {
		sides[side] = g.cast(n, float64Type)
		ratios[side] = g.op("Div", sides[side], g.cast(g.index(scaled[side]), float64Type))
	}
	choice := "Max"
	if fit == job.FitCrop {
		choice = "Min"
	}
	ratio := g.op(choice, ratios[rows], ratios[columns])
	for side, n := range sides {
		to[side] = g.op("Max", g.cast(g.op("Round", g.op("Div", n, ratio)), int64Type), g.index(1))
	}
	return to
}

// normalised turns fitted pixels into a batch of one input.
func (g *graph) normalised(pixels string, in card.Input) string {
	x := g.op("Reshape", pixels, g.indices(1, in.Channels, in.Height, in.Width))
	x = g.padded(value{name: x}, in.Pad, in.Pad, in.Pad, in.Pad).name
	if in.Order == job.OrderBGR && in.Channels == 3 {
		x = g.opWith(integer("axis", 1), "Gather", x, g.indices(2, 1, 0))
	}
	inPixels := func(shares []float64) string {
		var values []float32
		for _, v := range shares {
			values = append(values, float32(255*v))
		}
		return g.vectorOf(values, in.Channels, 1, 1)
	}
	return g.op("Div", g.op("Sub", x, inPixels(in.Mean)), inPixels(in.Std))
}

// views returns the views of one input as a batch, and the weight of each.
func (g *graph) views(x value, v nn.Views) (_ value, weights []float32) {
	if v.Len() == 1 {
		return x, []float32{1}
	}
	var all []string
	v.Each(x.Shape, func(weight float32, rows, columns []int) {
		moved := g.opWith(integer("axis", 2), "Gather", x.name, g.indices(rows...))
		all, weights = append(all, g.opWith(integer("axis", 3), "Gather", moved, g.indices(columns...))), append(weights, weight)
	})
	x.name = g.opWith(integer("axis", 0), "Concat", all[0], all[1:]...)
	return x, weights
}
