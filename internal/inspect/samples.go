package inspect

import (
	"fmt"

	"gorgonia.org/tensor"

	"convoy/data"
	"convoy/internal/picture"
	"convoy/kernels"
)

// Samples draws the first n examples of a split with their predictions, and returns them as inputs.
// It draws only the first channel.
func (t *Trained) Samples(pool *kernels.Pool, split data.Split, n int) (picture.Grid, []*Picture, error) {
	g := picture.Grid{Title: "Predictions", Lines: []string{"a wrong one has the true class in brackets"}}
	inputs, err := t.preparation()
	if err != nil {
		return g, nil, err
	}
	d, in := t.Recipe.Data, t.Net.Input()
	var pictures []*Picture
	for i := range min(n, split.Len()) {
		pixels, values := make([]byte, d.Channels*d.Height*d.Width), make([]float32, in.Len())
		class := split.Example(i, pixels)
		inputs.Image(pixels, values)
		pictures = append(pictures, &Picture{
			Path: fmt.Sprint("example ", i), Height: d.Height, Width: d.Width,
			Input: tensor.New(tensor.WithShape(in.C, in.H, in.W), tensor.WithBacking(values)),
		})
		best := t.Predict(pool, pictures[i:], 1)[0][0]
		if best.Class != class {
			best.Name += " (" + t.ClassNames()[class] + ")"
		}
		low, high := picture.Range(values)
		g.Tiles = append(g.Tiles, picture.Tile{Image: picture.Map(values[:in.H*in.W], in.H, in.W, low, high), Label: best.Name})
	}
	return g, pictures, nil
}
