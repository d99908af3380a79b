package gpu

import (
	"convoy/kernels"
	"convoy/kernels/internal/tensor"
)

// patches describes a correlation: a convolution's forward pass, or one stride phase of its backward-data pass.
// The inputs under the kernel at one output pixel are that pixel's patch, a row of the implicit im2col matrix.
type patches struct {
	// channels counts the input channels. outHeight and outWidth count the outputs that are computed.
	channels, kernelWidth, outHeight, outWidth divisor
	// The input maps have height×width pixels. The first patch begins at (top, left), which is negative in the
	// padding, and the next patches are the strides apart.
	height, width, strideH, strideW, top, left int
	// The outputs go to maps of fullHeight×fullWidth pixels. They begin at (firstRow, firstColumn), and are
	// rowStep and columnStep apart.
	fullHeight, fullWidth, firstRow, firstColumn, rowStep, columnStep int
}

// pixelsPerExample returns the number of outputs that the correlation computes in each channel of one example.
func (p patches) pixelsPerExample() int { return p.outHeight.value * p.outWidth.value }

// forwardPatches returns the patches of the forward pass. channels is the number of input channels that
// contribute to one output.
func forwardPatches(s kernels.Conv, channels int) patches {
	return patches{
		channels: newDivisor(channels), kernelWidth: newDivisor(s.KW), outHeight: newDivisor(s.OutH()), outWidth: newDivisor(s.OutW()),
		height: s.H, width: s.W, strideH: s.StrideH, strideW: s.StrideW, top: -s.PadH, left: -s.PadW,
		fullHeight: s.OutH(), fullWidth: s.OutW(), rowStep: 1, columnStep: 1,
	}
}

// phasePatches returns the patches of gy from which backward-data computes one stride phase of gx.
func phasePatches(s kernels.Conv, channels int, rows, columns tensor.BackwardDataStridePhase) patches {
	return patches{
		channels: newDivisor(channels), kernelWidth: newDivisor(columns.NumTaps), outHeight: newDivisor(rows.NumInputPositions), outWidth: newDivisor(columns.NumInputPositions),
		height: s.OutH(), width: s.OutW(), strideH: 1, strideW: 1, top: rows.FirstOutputPosition, left: columns.FirstOutputPosition,
		fullHeight: s.H, fullWidth: s.W, firstRow: rows.FirstInputPosition, firstColumn: columns.FirstInputPosition, rowStep: s.StrideH, columnStep: s.StrideW,
	}
}
