package optim

import (
	"convoy/internal/numeric/floats"
	"convoy/kernels"
)

// clipByValueRule wraps an update rule, and clamps each gradient element to
// ±maxAbsGradient, like torch.nn.utils.clip_grad_value_. The clamping happens
// after clipping by norm and before weight decay.
type clipByValueRule struct {
	Rule
	maxAbsGradient float32
}

// Update clamps the gradient and runs the wrapped update rule. It clamps a
// copy, because the gradient's memory may be shared with other readers.
func (c clipByValueRule) Update(b *kernels.Block) {
	clamped := gradientScratchPool.Get().(*[]float32)
	defer gradientScratchPool.Put(clamped)
	*clamped = floats.Grown(*clamped, b.Rows*b.Len)
	for row := range b.Rows {
		scaleAndClamp((*clamped)[row*b.Len:], b.Gradient(row), b.Scale, c.maxAbsGradient)
	}
	original := *b
	b.Grad, b.GradPitch, b.Scale = *clamped, b.Len, 1
	c.Rule.Update(b)
	*b = original
}

func scaleAndClamp(dst, grad []float32, scale, limit float32) {
	dst = dst[:len(grad)]
	for i, g := range grad {
		switch g *= scale; {
		case g > limit:
			g = limit
		case g < -limit:
			g = -limit
		}
		dst[i] = g
	}
}
