package pooling

import (
	"encoding/binary"
	"unsafe"

	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/isa"
	"convoy/kernels/internal/tensor"
)

// This file has the backward pass for pooling windows that overlap or leave
// gaps. Each input pixel gathers the gradients of the windows that cover it.

// coveringWindows returns the range [low, high) of the pooling windows that
// cover input position i along one axis. The axis has numWindows windows.
func coveringWindows(i, stride, pad, kernel, numWindows int) (low, high int) {
	// Pooling window o covers the input positions from o·stride−pad to
	// o·stride−pad+kernel−1.
	low = max(0, (i+pad-kernel+stride)/stride)
	return low, max(low, min((i+pad)/stride+1, numWindows))
}

// planGatherBackwardTasks divides the rows of the input gradient among the tasks of
// pooling's gathering backward pass, and reserves the threads' scratch memory.
func (j *poolingJob) planGatherBackwardTasks(p *threads.Pool) {
	s := &j.shape
	j.rowsPerExample, j.rowsPerTask = s.H, max(1, threads.TaskFloats/(s.W*s.C))
	if j.op == AvgBackward {
		// Each task divides the output gradients that it needs by their windows'
		// sizes. With at least KH input rows in a task, at most two tasks repeat
		// this division for the same output row.
		j.rowsPerTask = max(j.rowsPerTask, s.KH)
		p.Reserve(min((j.rowsPerTask+s.KH)/s.StrideH+1, j.outH) * j.outW * s.C)
	}
	for i := 0; j.variant == wide && i < p.Threads(); i++ {
		a := scratchByThread.Of(p.Thread(i))
		a.inputGradRowSums = floats.Grown(a.inputGradRowSums, s.W*s.C)
	}
}

// An outputGradView holds the output gradients that the input pixels sum in
// pooling's gathering backward pass. Its maps begin with the output pixel
// firstPixel. For average pooling, the gradients are already divided by their
// windows' sizes.
type outputGradView struct {
	tensor.Maps
	firstPixel int
}

// gatherInputGradRows computes the rows [low, high) of one example's input
// gradient. Each input pixel sums the gradients of the pooling windows that
// cover it.
func (j *poolingJob) gatherInputGradRows(th *threads.Thread, example, low, high int) {
	a, grads := scratchByThread.Of(th), outputGradView{Maps: j.out}
	if j.op == AvgBackward {
		grads = j.divideGradsByWindowSize(th, example, low, high)
	}
	for ih := low; ih < high; ih++ {
		if j.variant == wide {
			j.maxBackwardRowWideArgmax(a.inputGradRowSums, example, ih)
		} else {
			j.gatherInputGradRow(&a.loopArgs, grads, example, ih)
		}
	}
}

// divideGradsByWindowSize prepares the backward pass of average pooling for the
// input rows [low, high) of one example. It divides the output gradient of each
// window that covers these rows by the window's number of pixels, and returns
// the quotients in the thread's scratch memory.
func (j *poolingJob) divideGradsByWindowSize(th *threads.Thread, example, low, high int) outputGradView {
	s, a := &j.shape, &scratchByThread.Of(th).loopArgs
	top, _ := coveringWindows(low, s.StrideH, s.PadH, s.KH, j.outH)
	_, end := coveringWindows(high-1, s.StrideH, s.PadH, s.KH, j.outH)
	to := outputGradView{tensor.Maps{V: th.Space((end - top) * j.outW * s.C), Pitch: s.C}, (example*j.outH + top) * j.outW}
	for oh := top; oh < end; oh++ {
		for ow := 0; ow < j.outW; ow += a.numWindows {
			_, _, run := s.windowColumnsAndRunLength(ow)
			pixel := (oh-top)*j.outW + ow
			*a = windows{
				x: j.out.Address(to.firstPixel+pixel, 0), xWindowStride: uintptr(4 * j.out.Pitch), y: to.Address(pixel, 0), yPixelStride: uintptr(4 * s.C),
				windowHeight: 1, windowWidth: 1, numWindows: run, numChannels: s.C, avgPoolDivisor: float32(s.AverageDivisor(oh, ow)),
			}
			a.runLoop(Avg, plain)
		}
	}
	return to
}

// gatherInputGradRow computes row ih of one example's input gradient from the
// output gradients grads. Away from the image's edges, input pixels that are
// StrideW apart have the same position relative to their pooling windows, so
// one call of the inner loop computes all of them.
func (j *poolingJob) gatherInputGradRow(a *windows, grads outputGradView, example, ih int) {
	s := &j.shape
	h0, h1 := coveringWindows(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for phase := range min(s.StrideW, s.W) {
		for iw := phase; iw < s.W; iw += a.numWindows * s.StrideW {
			w0, w1 := coveringWindows(iw, s.StrideW, s.PadW, s.KW, j.outW)
			// output pixels to skip from one row of covering pooling windows to the
			// next
			rest := j.outW - w1 + w0
			*a = windows{
				xColumnStride: uintptr(4 * grads.Pitch), xWindowRowSkipBytes: uintptr(4 * grads.Pitch * rest), xWindowStride: uintptr(4 * grads.Pitch),
				y: j.in.Address((example*s.H+ih)*s.W+iw, 0), yPixelStride: uintptr(4 * j.in.Pitch * s.StrideW),
				argmaxColumnStride: uintptr(s.C), argmaxWindowRowSkipBytes: uintptr(s.C * rest), argmaxWindowStride: uintptr(s.C),
				numWindows: 1, numChannels: s.C, addsToInputGrad: isa.BoolToUintptr(j.accumulate),
				firstArgmaxIndex:      int32((ih+s.PadH-h0*s.StrideH)*s.KW + iw + s.PadW - w0*s.StrideW),
				argmaxIndexColumnStep: int32(-s.StrideW),
				argmaxIndexRowSkip:    int32(-s.StrideH*s.KW + s.StrideW*(w1-w0)),
			}
			// the image's left edge removes none of the pooling windows that cover
			// pixel iw
			if iw+s.PadW+s.StrideW >= s.KW {
				a.numWindows += min((s.W-1-iw)/s.StrideW, j.outW-w1)
			}
			if pixel := (example*j.outH+h0)*j.outW + w0; h0 < h1 && w0 < w1 {
				a.x, a.windowHeight, a.windowWidth = grads.Address(pixel-grads.firstPixel, 0), h1-h0, w1-w0
				if j.argmax != nil {
					a.argmax = unsafe.Pointer(&j.argmax[pixel*s.C])
				}
			}
			a.runLoop(j.op, j.variant)
		}
	}
}

// maxBackwardRowWideArgmax computes row ih of one example's input gradient, for
// max pooling with four-byte argmax indices and windows that do not tile the
// input. It visits each window that covers the row only once, instead of once
// for each input pixel.
func (j *poolingJob) maxBackwardRowWideArgmax(sums []blockedSum, example, ih int) {
	s := &j.shape
	clear(sums)
	h0, h1 := coveringWindows(ih, s.StrideH, s.PadH, s.KH, j.outH)
	for oh := h0; oh < h1; oh++ {
		// argmax index at which input row ih begins in the pooling window
		first := uint32((ih + s.PadH - oh*s.StrideH) * s.KW)
		for ow := range j.outW {
			pixel := (example*j.outH+oh)*j.outW + ow
			for c, g := range j.out.FromPixel(pixel).V[:s.C] {
				if kw := binary.LittleEndian.Uint32(j.argmax[wideArgmaxBytes*(pixel*s.C+c):]) - first; kw < uint32(s.KW) {
					sums[(ow*s.StrideW+int(kw)-s.PadW)*s.C+c].add(g)
				}
			}
		}
	}
	for iw := range s.W {
		gx, of := j.in.FromPixel((example*s.H+ih)*s.W + iw).V[:s.C], tensor.NthSlice(sums, iw, s.C)
		for c := range gx {
			if j.accumulate {
				gx[c] += of[c].total()
			} else {
				gx[c] = of[c].total()
			}
		}
	}
}
