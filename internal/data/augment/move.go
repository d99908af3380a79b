package augment

import (
	"encoding/binary"
	"slices"

	"convoy/internal/data/resize"
)

// exchange makes room in w.Image for a new image. It returns that room, and the old image.
func (w *Work) exchange(to shape) (dst, src []byte) {
	w.Image, w.Other = resize.Sized(w.Other, to.channels*to.height*to.width), w.Image
	return w.Image, w.Other
}

// crop replaces the image in w by a window, and returns the new shape.
func (g shape) crop(w *Work, b resize.Box, beyond border) shape {
	to := shape{g.channels, b.Height, b.Width}
	dst, src := w.exchange(to)
	g.window(dst, src, b, beyond)
	return to
}

// window copies a box of src to dst. The box may reach beyond the image.
func (g shape) window(dst, src []byte, b resize.Box, beyond border) {
	// The box's columns from first to before end lie in the image.
	first, end := min(max(-b.Left, 0), b.Width), min(max(g.width-b.Left, 0), b.Width)
	for c := range g.channels {
		out, in := dst[c*b.Height*b.Width:][:b.Height*b.Width], src[c*g.height*g.width:]
		if beyond.mode == constant {
			fillWith(out, beyond.fill.of(c))
		}
		for y := range b.Height {
			from := b.Top + y
			if from < 0 || from >= g.height {
				if beyond.mode == constant {
					continue
				}
				from = beyond.mode.index(from, g.height)
			}
			if first < end {
				copy(out[y*b.Width+first:y*b.Width+end], in[from*g.width+b.Left+first:])
			}
		}
	}
	if beyond.mode != constant {
		g.continueColumns(dst, src, b, beyond.mode, 0, first)
		g.continueColumns(dst, src, b, beyond.mode, end, b.Width)
	}
}

// continueColumns computes a window's columns from first to before end, which lie beside the image.
func (g shape) continueColumns(dst, src []byte, b resize.Box, mode padding, first, end int) {
	var sources [32]int
	for ; first < end; first += len(sources) {
		columns := sources[:min(len(sources), end-first)]
		for x := range columns {
			columns[x] = mode.index(b.Left+first+x, g.width)
		}
		for y := range b.Height {
			from := mode.index(b.Top+y, g.height)
			for c := range g.channels {
				out, in := (c*b.Height+y)*b.Width+first, (c*g.height+from)*g.width
				for x, column := range columns {
					dst[out+x] = src[in+column]
				}
			}
		}
	}
}

func fillWith(pixels []byte, v byte) {
	if v == 0 || len(pixels) == 0 {
		clear(pixels)
		return
	}
	pixels[0] = v
	for n := 1; n < len(pixels); n *= 2 {
		copy(pixels[n:], pixels[:n])
	}
}

// eachRow visits the rows of a box inside the image.
func (g shape) eachRow(pixels []byte, b resize.Box, visit func(channel int, row []byte)) {
	for c := range g.channels {
		for y := b.Top; y < b.Top+b.Height; y++ {
			visit(c, pixels[(c*g.height+y)*g.width+b.Left:][:b.Width])
		}
	}
}

// paint fills a box inside the image.
func (g shape) paint(pixels []byte, b resize.Box, fill colour) {
	g.eachRow(pixels, b, func(channel int, row []byte) { fillWith(row, fill.of(channel)) })
}

// mirror reverses each row, eight pixels at a time.
func mirror(pixels []byte, width int) {
	for ; len(pixels) > 0; pixels = pixels[width:] {
		row := pixels[:width]
		for ; len(row) >= 8; row = row[8:max(8, len(row)-8)] { // the last two words may overlap
			end := row[len(row)-8:]
			left, right := binary.LittleEndian.Uint64(row), binary.LittleEndian.Uint64(end)
			binary.BigEndian.PutUint64(row, right)
			binary.BigEndian.PutUint64(end, left)
		}
		slices.Reverse(row)
	}
}

// upend reverses the order of the rows of the image in w.
func (g shape) upend(w *Work) {
	dst, src := w.exchange(g)
	for c := range g.channels {
		for y := range g.height {
			copy(dst[(c*g.height+y)*g.width:][:g.width], src[((c+1)*g.height-1-y)*g.width:])
		}
	}
}

// transpose exchanges the rows and columns of the image in w, and returns the new shape.
func (g shape) transpose(w *Work) shape {
	dst, src := w.exchange(g)
	for c := range g.channels {
		for x := range g.width {
			out, column := dst[(c*g.width+x)*g.height:][:g.height], src[c*g.height*g.width+x:]
			for y := range out {
				out[y] = column[y*g.width]
			}
		}
	}
	return shape{g.channels, g.width, g.height}
}
