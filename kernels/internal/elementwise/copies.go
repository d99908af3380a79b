package elementwise

import (
	"iter"
	"unsafe"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

var (
	transpositions = threads.NewLocal[transposition]()
	transposedArgs = threads.NewLocal[transposed]()
)

// transposition is the job that copies between NCHW and maps. A task is some
// pixels of one example.
type transposition struct {
	maps         tensor.Maps
	planes       []float32
	c, pixels    int
	toMaps       bool
	batch, tasks int // pixels of a task, tasks of an example
}

// Transpose copies n examples from planes, [N][C][H][W] with H·W pixels, to maps, or else back.
func Transpose(p *threads.Pool, n, c, pixels int, planes []float32, maps tensor.Maps, toMaps bool) {
	switch {
	case n*c*pixels == 0:
	case c == 1 && toMaps:
		CopyMaps(p, n*pixels, 1, tensor.Maps{V: planes, Pitch: 1}, maps)
	case c == 1:
		CopyMaps(p, n*pixels, 1, maps, tensor.Maps{V: planes, Pitch: 1})
	default:
		t := transpositions.Of(p.Caller())
		*t = transposition{maps: maps, planes: planes, c: c, pixels: pixels, toMaps: toMaps}
		t.batch = max(16, threads.TaskFloats/t.c&^3)
		t.tasks = (t.pixels + t.batch - 1) / t.batch
		p.Run(n*t.tasks, t)
		*t = transposition{}
	}
}

// step returns how many pixels to copy at a time for all channels: about as
// many as stay in the first-level cache.
func (t *transposition) step() int { return max(16, 4096/t.c&^3) }

func (t *transposition) Do(th *threads.Thread, task int) {
	example, low := task/t.tasks, task%t.tasks*t.batch
	maps, planes := t.maps.From(example*t.pixels), t.planes[example*t.pixels*t.c:][:t.pixels*t.c]
	high := min(low+t.batch, t.pixels)
	for first := low; first < high; first += t.step() {
		t.block(transposedArgs.Of(th), maps, planes, first, min(t.step(), high-first))
	}
}

// block copies count pixels from first on, in squares of 4 pixels and 4 channels if there are as many.
// The last squares may overlap those before them.
func (t *transposition) block(a *transposed, maps tensor.Maps, planes []float32, first, count int) {
	if t.c == 3 && t.toMaps {
		interleave(maps.From(first), planes[first:][:count], planes[t.pixels+first:], planes[2*t.pixels+first:])
		return
	}
	if t.c < 4 || count < 4 {
		for c := range t.c {
			t.plane(maps, planes[c*t.pixels+first:][:count], first, c)
		}
		return
	}
	loop := copyLoops.Active().fromMaps
	if t.toMaps {
		loop = copyLoops.Active().toMaps
	}
	for c, channels := range fours(t.c) {
		for pixel, pixels := range fours(count) {
			*a = transposed{
				planes: unsafe.Pointer(&planes[c*t.pixels+first+pixel]), planeStep: uintptr(4 * t.pixels),
				maps: maps.At(first+pixel, c), pixelStep: uintptr(4 * maps.Pitch),
				channels: channels, pixels: pixels,
			}
			loop(a)
		}
	}
}

// fours covers n ≥ 4 elements with runs. It yields the first element of each run, and its length in 4s.
func fours(n int) iter.Seq2[int, int] {
	return func(yield func(int, int) bool) {
		if yield(0, n/4) && n%4 != 0 {
			yield(n-4, 1)
		}
	}
}

// interleave copies the colours of len(red) pixels to maps.
func interleave(maps tensor.Maps, red, green, blue []float32) {
	green, blue = green[:len(red)], blue[:len(red)]
	at := 0
	for i, r := range red {
		pixel := maps.V[at : at+3 : at+3]
		pixel[0], pixel[1], pixel[2] = r, green[i], blue[i]
		at += maps.Pitch
	}
}

// plane copies the pixels of one channel, beginning with first.
func (t *transposition) plane(maps tensor.Maps, plane []float32, first, c int) {
	v, pitch := maps.V[first*maps.Pitch+c:], maps.Pitch
	if t.toMaps {
		for i, x := range plane {
			v[i*pitch] = x
		}
		return
	}
	for i := range plane {
		plane[i] = v[i*pitch]
	}
}

// transposed is the argument of an inner loop that copies between planes and
// maps. internal/gen depends on its layout.
type transposed struct {
	planes    unsafe.Pointer
	planeStep uintptr // bytes from one channel to the next
	maps      unsafe.Pointer
	pixelStep uintptr // bytes from one pixel to the next
	channels  int     // in 4s
	pixels    int     // in 4s
}

// copyVectors are the inner loops between planes and maps.
type copyVectors struct {
	toMaps, fromMaps func(a *transposed)
}

var copyLoops = isa.Table[copyVectors]{isa.Generic: {
	toMaps: func(a *transposed) {
		a.each(func(plane, pixel *float32) { *pixel = *plane })
	},
	fromMaps: func(a *transposed) {
		a.each(func(plane, pixel *float32) { *plane = *pixel })
	},
}}

func (a *transposed) each(f func(plane, pixel *float32)) {
	for c := range 4 * a.channels {
		for i := range 4 * a.pixels {
			f(isa.At(a.planes, uintptr(c)*a.planeStep, i), isa.At(a.maps, uintptr(i)*a.pixelStep, c))
		}
	}
}
