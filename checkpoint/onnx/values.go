package onnx

import (
	"cmp"

	"convoy/job"
	"convoy/job/card"
)

// TakesValues reports whether a graph with preprocessing takes the numbers of a file, and not RGB bytes.
// A graph cannot know the depth of a file, so it omits a window that depends on that.
func TakesValues(in card.Input) bool { return in.Values != job.Values{} && !in.Values.Intensity.Full }

// imageInput describes the input of a graph with preprocessing.
func imageInput(name string, in card.Input) message {
	switch {
	case !TakesValues(in):
		return valueProto(name, uint8Type, free("height"), free("width"), fixed(3))
	case in.Values.Bands == job.Bands{}:
		return valueProto(name, float32Type, free("height"), free("width"), fixed(in.Channels))
	}
	return valueProto(name, float32Type, free("height"), free("width"), free("bands"))
}

// rgb returns the bytes [height][width][3] of that input.
func (g *graph) rgb(x string, in card.Input) string {
	if !TakesValues(in) {
		return x
	}
	bands := in.Values.Bands.List()
	if len(bands) == 0 {
		bands = []int{1, 2, 3}[:in.Channels]
	}
	from, white := make([]int, 3), []float32{255, 255, 255}
	for c := range from {
		from[c] = bands[c%len(bands)] - 1
	}
	if len(bands) == 2 {
		white[2] = 0
	}
	w, black := cmp.Or(in.Values.Intensity, job.Intensity{High: 255}), g.scalar(0)
	x = g.opWith(integer("axis", 2), "Gather", x, g.indices(from...))
	x = g.op("Mul", g.op("Sub", x, g.scalar(w.Low)), g.scalar(w.Scale()))
	x = g.op("Where", g.op("Greater", x, black), g.op("Min", g.op("Round", x), g.vectorOf(white, 3)), black) // NaN is black too
	return g.cast(x, uint8Type)
}
