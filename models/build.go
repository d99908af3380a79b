package models

import (
	"errors"
	"fmt"
	"sort"

	"convoy/kernels"
	"convoy/nn"
)

const (
	// maxParams is the largest number of parameters that a network may have.
	// The transfer of a training state between processes supports no more.
	maxParams = 1<<31 - 1
	// maxSearchedImageSide is the largest image side, in pixels, that
	// minInputSide tries when it searches for the smallest input that a network
	// accepts.
	maxSearchedImageSide = 1 << 12
)

// Build builds the model's network for a number of classes and the input shape
// in. If the images are too small, the error names the layer whose input has
// shrunk too far, and the smallest square image that works.
func (m Model) Build(classes int, in nn.Shape, o nn.Options) (*nn.Net, error) {
	if err := m.checkPatchDivisibility(in); err != nil {
		return nil, err
	}
	layers := m.Layers(classes)
	net, err := nn.Build(layers, in, o)
	if isInputTooSmall(err) {
		if side := minInputSide(layers, in, o); side > 0 {
			err = fmt.Errorf("images of %d×%d are too small, the smallest that work are %d×%d: %w", in.H, in.W, side, side, err)
			return nil, newInputSizeError(err, m.Input, nn.Shape{C: in.C, H: side, W: side})
		}
	}
	if err != nil {
		return nil, err
	}
	if net.NumParams() > maxParams {
		return nil, fmt.Errorf("it has %d parameters, at most %d can be trained: take fewer channels", net.NumParams(), maxParams)
	}
	return net, nil
}

// checkPatchDivisibility returns an error if the image's height or width is not
// a multiple of a vision transformer's patch size. The model would ignore the
// last rows or columns of such an image.
func (m Model) checkPatchDivisibility(in nn.Shape) error {
	p := m.Patch
	if p == 0 || in.H%p == 0 && in.W%p == 0 {
		return nil
	}
	rounded := func(up int) nn.Shape {
		return nn.Shape{C: in.C, H: max(p, (in.H+up)/p*p), W: max(p, (in.W+up)/p*p)}
	}
	err := fmt.Errorf("images of %d×%d do not divide into patches of %d×%[3]d, so their sides must be multiples of %[3]d", in.H, in.W, p)
	return newInputSizeError(err, m.Input, rounded(0), rounded(p-1))
}

func isInputTooSmall(err error) bool { return errors.As(err, new(kernels.TooSmall)) }

// minInputSide returns the side, in pixels, of the smallest square image that
// the layers accept, or 0 if they accept none. It uses binary search, because a
// convolution or pooling window that fits an image also fits all larger images.
func minInputSide(layers nn.Chain, in nn.Shape, o nn.Options) int {
	build := func(side int) error {
		_, err := nn.Build(layers, nn.Shape{C: in.C, H: side, W: side}, o)
		return err
	}
	side := 1 + sort.Search(maxSearchedImageSide, func(i int) bool { return !isInputTooSmall(build(1 + i)) })
	if side > maxSearchedImageSide || build(side) != nil {
		return 0
	}
	return side
}
