package interleaved

import (
	"slices"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A layout is the order of a slab's channels in a thread's memory: [bundle][channel of a group][group].
type layout struct {
	channel, channels int // the slab's window of the maps
	bundleFloats      int
	floats, pitch     int   // of a pixel, without and with the gap that spreads pixels over the cache's sets
	sources           []int // for each float the channel of the window, or −1 for a zero
	same              bool  // it is the order of the maps
	in, out           shuffle
	buffered          int      // floats that go through a thread's buffer at most
	bands             *banding // nil for groups
}

// newLayout lays out n groups from first on, each of size channels, in bundles of q groups. A bundle
// begins at a multiple of align floats.
func newLayout(first, n, size, q, align int) layout {
	y := layout{channel: first * size, channels: n * size, bundleFloats: split.Even(q*size, align).Parts * align}
	used := split.Even(n, q).Parts * y.bundleFloats
	y.floats = tensor.Round16(used)
	y.pitch = y.floats | tensor.VectorGroup
	y.sources = slices.Repeat([]int{-1}, y.floats)
	places := make([]int, y.channels)
	for c := range places {
		group := c / size
		places[c] = group/q*y.bundleFloats + c%size*q + group%q
		y.sources[places[c]] = c
	}
	y.same = used == y.channels && slices.IsSorted(places)
	y.in, y.out = newShuffle(y.sources, y.channels), newShuffle(places, y.floats)
	y.buffered = max(chunkFloats, 4*y.channels)
	return y
}

// strip returns the slab's part of some pixels.
func (y *layout) strip(pixel, pixels int) strips.Strip {
	return strips.Strip{Pixel: pixel, Pixels: pixels, Channel: y.channel, Channels: y.channels}
}

// chunkFloats is about how many floats go through a thread's buffer at a time. They stay in the L1 cache.
const chunkFloats = 2 << 10

// chunk returns the pixels of those. A shuffle takes four at a time.
func (y *layout) chunk() int { return max(chunkFloats/y.channels&^3, 4) }

// bufferFloats returns the length of the buffer for a plan's widest slab, with a vector to spare.
func bufferFloats(widest *pass) int {
	return tensor.Round16(max(widest.in.buffered, widest.out.buffered)) + tensor.VectorGroup
}

// load copies some pixels of x to dst.
func (y *layout) load(l *local, dst []float32, x *strips.Input, pixel, pixels int) {
	to := tensor.Maps{V: dst, Pitch: y.pitch}
	switch wide := y.channels >= tensor.VectorGroup; {
	case wide && x.Stored():
		y.in.run(&l.shuffled, to, x.From(pixel).Window(y.channel), pixels)
	case wide && y.same:
		x.Load(l.th, to, y.strip(pixel, pixels))
	default:
		buffer, chunk := tensor.Maps{V: l.buffer, Pitch: y.channels}, y.chunk()
		for i := 0; i < pixels; i += chunk {
			n := min(chunk, pixels-i)
			x.Load(l.th, buffer, y.strip(pixel+i, n))
			y.in.run(&l.shuffled, to.From(i), buffer, n)
		}
	}
}

// store copies some pixels from src to m.
func (y *layout) store(l *local, m tensor.Maps, src []float32, pixel, pixels int) {
	from, to := tensor.Maps{V: src, Pitch: y.pitch}, m.From(pixel).Window(y.channel)
	if y.channels >= tensor.VectorGroup {
		y.out.run(&l.shuffled, to, from, pixels)
		return
	}
	buffer, chunk := tensor.Maps{V: l.buffer, Pitch: y.channels}, y.chunk()
	for i := 0; i < pixels; i += chunk {
		n := min(chunk, pixels-i)
		y.out.run(&l.shuffled, buffer, from.From(i), n)
		elementwise.Copy(l.th, n, y.channels, buffer, to.From(i))
	}
}
