package models

import (
	"errors"
	"fmt"
	"sort"

	"convoy/kernels"
	"convoy/models/inputsize"
	"convoy/nn"
)

// Limits: the parameters that a state's transfer supports, and the side of the images that
// smallest tries.
const (
	maxParams = 1<<31 - 1
	maxSide   = 1 << 12
)

// Build binds the model to images of a shape. If they are too small, the error names the
// layer that has no input left, and the smallest square that works.
func (m Model) Build(classes int, in nn.Shape, o nn.Options) (*nn.Net, error) {
	if err := m.checkPatches(in); err != nil {
		return nil, err
	}
	layers := m.Layers(classes)
	net, err := nn.Build(layers, in, o)
	if tooSmall(err) {
		if side := smallest(layers, in, o); side > 0 {
			err = fmt.Errorf("images of %d×%d are too small, the smallest that work are %d×%d: %w", in.H, in.W, side, side, err)
			return nil, inputsize.Refuse(err, m.Input, nn.Shape{C: in.C, H: side, W: side})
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

// checkPatches refuses images whose last rows or columns the model would not see.
func (m Model) checkPatches(in nn.Shape) error {
	p := m.Patch
	if p == 0 || in.H%p == 0 && in.W%p == 0 {
		return nil
	}
	rounded := func(up int) nn.Shape {
		return nn.Shape{C: in.C, H: max(p, (in.H+up)/p*p), W: max(p, (in.W+up)/p*p)}
	}
	err := fmt.Errorf("images of %d×%d do not divide into patches of %d×%[3]d, so their sides must be multiples of %[3]d", in.H, in.W, p)
	return inputsize.Refuse(err, m.Input, rounded(0), rounded(p-1))
}

func tooSmall(err error) bool { return errors.As(err, new(kernels.TooSmall)) }

// smallest returns the side of the smallest square image that works, or 0 if none does.
// It can use a binary search, because a window that fits an image fits larger ones.
func smallest(layers nn.Chain, in nn.Shape, o nn.Options) int {
	build := func(side int) error {
		_, err := nn.Build(layers, nn.Shape{C: in.C, H: side, W: side}, o)
		return err
	}
	side := 1 + sort.Search(maxSide, func(i int) bool { return !tooSmall(build(1 + i)) })
	if side > maxSide || build(side) != nil {
		return 0
	}
	return side
}
