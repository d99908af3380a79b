package scoring

import (
	"fmt"
	"slices"
	"strconv"

	"convoy/internal/formats/picture"
	"convoy/internal/text"
	"convoy/kernels"
	"convoy/nn"
)

// FeatureGrid draws the feature maps of a layer for an image's input. Each map has its own range:
// white is its largest value, and black its smallest, or 0 if no value of the layer is
// negative. The values of a flat vector share one range.
func (t *Network) FeatureGrid(pool *kernels.Pool, name string, input []float32, layer string) (picture.Grid, error) {
	// No layers are fused, and the result is copied and drawn.
	if err := t.Afford("the output of a layer", 3*t.footprint.example, ""); err != nil {
		return picture.Grid{}, err
	}
	shape, v, err := t.Net.Observe(pool, t.Params, input, layer)
	if err != nil {
		return picture.Grid{}, fmt.Errorf("model %s: %w", t.Recipe.Model, err)
	}
	c, h, w := shape.C, shape.H, shape.W
	size := h * w
	least, greatest := slices.Min(v), slices.Max(v)
	g := picture.Grid{
		Title: t.title(layer),
		Lines: []string{
			fmt.Sprintf("%s on %s, output %d×%d×%d, values %.4g to %.4g", t.Recipe.Model, name, c, h, w, least, greatest),
			legend(size == 1, least, greatest),
		},
	}
	for i := range c {
		values := v[i*size : (i+1)*size]
		low, high := least, greatest
		if size > 1 {
			low, high = slices.Min(values), slices.Max(values)
		}
		if least >= 0 {
			low = 0
		}
		g.Tiles = append(g.Tiles, picture.Tile{Image: picture.Map(values, h, w, low, high), Label: strconv.Itoa(i)})
	}
	return g, nil
}

// title returns a layer's name as in the summary.
func (t *Network) title(layer string) string {
	for _, l := range t.Net.Layers() {
		if l.Name == layer {
			return fmt.Sprintf("layer %s: %s", l.Name, l.Layer)
		}
	}
	return "layer " + layer // it names a group of layers
}

// legend explains black and white.
func legend(flat bool, least, greatest float32) string {
	switch {
	case flat:
		return fmt.Sprintf("black is %.4g, white %.4g", min(least, 0), greatest)
	case least >= 0:
		return "in each map black is 0 and white its greatest value"
	}
	return "in each map black is its least value and white its greatest"
}

// maxFilterTiles is the largest number of kernels to draw.
const maxFilterTiles = 4096

// Filters draws the kernels of the network's first convolution: in colour if its input has
// three channels, otherwise one grey tile for each input channel. Each tile has its own
// range; in grey ones black is the smallest weight.
func (t *Network) Filters() (picture.Grid, error) {
	layer, shape, v := t.firstKernels()
	if v == nil {
		return picture.Grid{}, fmt.Errorf("model %s has no convolution: it has no kernels to draw", t.Recipe.Model)
	}
	out, c, h, w := shape[0], shape[1], shape[2], shape[3]
	g := picture.Grid{
		Title: fmt.Sprintf("kernels of layer %s: %s", layer.Name, layer.Layer),
		Lines: []string{
			fmt.Sprintf("%s, %d×%d×%d×%d, weights %.4g to %.4g", t.Recipe.Model, out, c, h, w, slices.Min(v), slices.Max(v)),
			"in each kernel black is its least weight, white its greatest",
		},
	}
	size := h * w // of a tile
	if c == 3 {
		size, g.Lines[1] = 3*size, "red, green and blue are the weights of the three channels; dark is the kernel's least weight"
	} else if out*c > maxFilterTiles {
		return picture.Grid{}, fmt.Errorf("layer %s has %d×%d kernels: at most %d are drawn", layer.Name, out, c, maxFilterTiles)
	}
	for i, kernel := range slices.Collect(slices.Chunk(v, size)) {
		label := strconv.Itoa(i)
		if c != 1 && c != 3 {
			label = fmt.Sprintf("%d←%d", i/c, i%c)
		}
		g.Tiles = append(g.Tiles, picture.Tile{Image: picture.Map(kernel, h, w, slices.Min(kernel), slices.Max(kernel)), Label: label})
	}
	return g, nil
}

// firstKernels returns the first layer with kernels, and the kernels as [out][in][h][w].
func (t *Network) firstKernels() (_ nn.Info, shape []int, weights []float32) {
	tensors := t.Net.Tensors()
	for _, l := range t.Net.Layers() {
		for _, x := range tensors {
			if x.Name == l.Name+".weight" && len(x.Dims) == 4 {
				return l, x.Dims, t.Params[x.Offset : x.Offset+x.Len]
			}
		}
	}
	return nn.Info{}, nil, nil
}

// drawnClasses is the maximum number of rows in a drawn confusion matrix. More classes are grouped.
const drawnClasses = 1000

// Picture returns the confusion matrix for drawing. names are those of the classes.
func (e Evaluation) Picture(title string, names []string) picture.Confusion {
	group := (len(names) + drawnClasses - 1) / drawnClasses
	c := picture.Confusion{
		Title: title, Names: names, Counts: e.Confusion.Matrix(group),
		Lines: []string{fmt.Sprintf("%d examples, accuracy %s", e.Examples, text.Percent(e.Accuracy()))},
	}
	if group > 1 {
		c.Names, c.Lines = nil, append(c.Lines, fmt.Sprintf("each row and column is a group of %d classes", group))
		for some := range slices.Chunk(names, group) {
			c.Names = append(c.Names, "from "+some[0])
		}
	}
	return c
}
