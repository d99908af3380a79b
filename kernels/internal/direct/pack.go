package direct

import (
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/gemm"
	"convoy/kernels/internal/integer"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Pack copies the weights into panels: the matrix B of the GEMM.
func (c *Correlation) Pack(p *threads.Pool, w []float32) {
	if c.gemm.Integer {
		c.kBlocks = append(c.kBlocks[:0], split.KBlock{Rows: 1, N: integer.Pairs(c.depth())})
		p.Reserve(c.gemm.Cols * c.depth())
	} else if c.kBlocks == nil {
		c.kBlocks = split.KBlocks(c.kh, c.kw*c.channels)
	}
	c.panels = floats.GrownAligned(c.panels, gemm.Padded(c.outputs, c.gemm.Cols)*c.panelDepth())
	p.Reserve(c.transposeFloats())
	c.unpacked = w
	c.sparse, c.clips = c.canSkip(), c.muchPadding && !c.gemm.Integer && c.gemm.FindInfinite != nil
	p.Run((c.outputs+c.gemm.Cols-1)/c.gemm.Cols, (*packJob)(c))
	c.unpacked = nil
	for i := range p.Threads() {
		l := locals.Of(p.Thread(i))
		if l.infinite {
			c.sparse, c.clips, l.infinite = false, false, false
		}
	}
}

// A packJob packs one panel per task.
type packJob Correlation

func (j *packJob) Do(th *threads.Thread, task int) {
	c, l := (*Correlation)(j), localOf(th)
	o := task * c.gemm.Cols
	width := gemm.PanelWidth(c.outputs-o, c.gemm.Cols)
	panel := c.panels[o*c.panelDepth():][:width*c.panelDepth()]
	if c.gemm.Integer {
		c.roundPanel(th, panel, o, width)
		return
	}
	c.packPanel(th, panel, o, width)
	if c.sparse || c.clips {
		l.infinite = l.infinite || !c.gemm.Finite(l.th, unsafe.Pointer(&panel[0]), len(panel))
	}
}

func (c *Correlation) packPanel(th *threads.Thread, panel []float32, o, width int) {
	w := c.unpacked
	present := min(width, c.outputs-o)
	if c.kh*c.kw == 1 && c.weights.channel == 1 {
		if present < width {
			clear(panel)
		}
		c.gemm.TransposeTo(th, present, c.channels, w[o*c.weights.output:], c.weights.output, panel, width)
		return
	}
	if c.kh*c.kw == 1 && c.weights.output == 1 { // backward-data of a 1×1 kernel
		c.gemm.GatherPanel(th, panel, tensor.Maps{V: w[o:], Pitch: c.weights.channel}, c.channels, present, width)
		return
	}
	if c.contiguous() {
		c.transposePanel(th, panel, o, width)
		return
	}
	for channel := range c.channels {
		for row := range c.kh {
			from := c.weights.first + o*c.weights.output + row*c.weights.row + channel*c.weights.channel
			for column := range c.kw {
				dst := tensor.Plane(panel, (row*c.kw+column)*c.channels+channel, width)
				tensor.PackRow(dst, w[from+column*c.weights.column:], present, c.weights.output)
			}
		}
	}
}

// contiguous reports whether the weights of an output are [channel][kh][kw] without gaps, as in forward.
func (c *Correlation) contiguous() bool {
	return c.weights.channel == c.kh*c.kw && c.weights.column == 1
}

// transposeFloats returns the scratch floats of transposePanel.
func (c *Correlation) transposeFloats() int { return min(c.channels, 16) * c.kh * c.kw * c.gemm.Cols }

// transposePanel is packPanel for contiguous weights. It takes 16 channels at a time.
func (c *Correlation) transposePanel(th *threads.Thread, panel []float32, o, width int) {
	taps, temp, present := c.kh*c.kw, th.Space(c.transposeFloats()), min(width, c.outputs-o)
	if present < width {
		clear(temp)
	}
	for channel := 0; channel < c.channels; channel += 16 {
		n := min(16, c.channels-channel)
		c.gemm.TransposeTo(th, present, n*taps, c.unpacked[o*c.weights.output+channel*taps:], c.weights.output, temp, width)
		c.gemm.Pack(th, gemm.PanelGather{
			Src: unsafe.Pointer(&temp[0]), SrcRow: uintptr(4 * taps * width),
			Dst: unsafe.Pointer(&panel[channel*width]), DstPanel: uintptr(4 * c.channels * width),
			Rows: uintptr(n), Panels: uintptr(taps), Width: uintptr(width / 16),
		})
	}
}
