package onnx

import (
	"cmp"

	"convoy/internal/job/card"
	"convoy/job"
)

// TakesValues reports whether a graph with preprocessing takes the numbers of a file, and not RGB bytes.
// A graph cannot know the depth of a file, so it cannot apply a window that depends on that.
func TakesValues(in card.Input) bool { return in.Values != job.Values{} && !in.Values.Intensity.Full }

// Bands returns the number of bands that such a graph takes. It is 0 for any number, if bands are chosen
// and the card does not say how many the files have.
func Bands(in card.Input) int {
	if in.Values.Bands != (job.Bands{}) {
		return in.Files.Bands
	}
	return len(bandsRead(in))
}

// bandsRead returns the bands that become channels, counted from 1.
func bandsRead(in card.Input) []int {
	if bands := in.Values.Bands.List(); len(bands) > 0 {
		return bands
	}
	if in.Channels == 3 && (in.Files.Bands == 2 || len(in.Values.Intensity.Windows()) == 2) {
		return []int{1, 2}
	}
	return []int{1, 2, 3}[:in.Channels]
}

// imageInput describes the input of a graph with preprocessing.
func imageInput(name string, in card.Input) message {
	switch {
	case !TakesValues(in):
		return valueProto(name, uint8Type, free("height"), free("width"), fixed(3))
	case Bands(in) > 0:
		return valueProto(name, float32Type, free("height"), free("width"), fixed(Bands(in)))
	}
	return valueProto(name, float32Type, free("height"), free("width"), free("bands"))
}

// rgb returns the bytes [height][width][3] of that input.
func (g *graph) rgb(x string, in card.Input) string {
	if !TakesValues(in) {
		return x
	}
	bands := bandsRead(in)
	from, low, scale, white := make([]int, 3), make([]float32, 3), make([]float32, 3), []float32{255, 255, 255}
	for c := range from {
		w := cmp.Or(in.Values.Intensity.Of(c%len(bands)), job.Window{High: 255})
		from[c], low[c], scale[c] = bands[c%len(bands)]-1, w.Low, w.Scale()
	}
	if len(bands) == 2 {
		white[2] = 0
	}
	black := g.scalar(0)
	x = g.opWith(integer("axis", 2), "Gather", x, g.indices(from...))
	x = g.op("Mul", g.op("Sub", x, g.vectorOf(low, 3)), g.vectorOf(scale, 3))
	x = g.op("Where", g.op("Greater", x, black), g.op("Min", g.op("Round", x), g.vectorOf(white, 3)), black) // NaN is black too
	return g.cast(x, uint8Type)
}
