package zoo

import "convoy/nn"

// Fast is a family of plain networks that reach an accuracy with little arithmetic. It follows airbench
// (Jordan, "94% on CIFAR-10 in 3.29 seconds on a single GPU", 2024): whitened patches, pooling before
// the normalisation, and GELU. It has no name in All, because its layers depend on the input: a job
// with an effort lists them. Initial weights should be nn.Identity.
type Fast struct {
	Widths [3]int // channels of the stem, and of the two stages
	Deep   bool   // the stem has a 3×3 convolution too
}

// stageArea is the most pixels that the maps have when they enter the first stage.
const stageArea = 24 * 24

// Layers returns the network for an input. The stem halves larger images more often.
func (f Fast) Layers(in nn.Shape, classes int) nn.Chain {
	patch := min(2, in.H, in.W)
	b := fastBuilder{nn.Chain{nn.Whiten{Kernel: patch}}, in.H - patch + 1, in.W - patch + 1}
	if b.h*b.w > 16*16 {
		b.h, b.w = b.h/2+1, b.w/2+1
		b.add(nn.Conv{Out: f.Widths[0], Kernel: 2, Stride: 2, Pad: 1, NoBias: true}, false)
	} else {
		b.add(conv(f.Widths[0], 3, 1), false)
	}
	if b.exceeds(stageArea) {
		b.halve()
	}
	if f.Deep && !b.exceeds(stageArea) {
		b.add(conv(f.Widths[0], 3, 1), false)
	}
	for b.exceeds(stageArea) {
		b.add(conv(f.Widths[0], 3, 1), true)
	}
	for _, width := range f.Widths[1:] {
		b.add(conv(width, 3, 1), b.exceeds(4*4))
		b.add(conv(width, 3, 1), false)
	}
	return append(b.layers, nn.GlobalAvgPool{}, nn.Flatten{}, nn.Linear{Out: classes})
}

// A fastBuilder has the layers so far, and the size of their maps.
type fastBuilder struct {
	layers nn.Chain
	h, w   int
}

// exceeds reports whether the maps have more than some pixels, and can be halved.
func (b *fastBuilder) exceeds(area int) bool { return b.h*b.w > area && min(b.h, b.w) > 1 }

func (b *fastBuilder) halve() {
	b.layers = append(b.layers, nn.MaxPool{Kernel: 2, Ceil: b.h%2+b.w%2 > 0})
	b.h, b.w = (b.h+1)/2, (b.w+1)/2
}

func (b *fastBuilder) add(c nn.Conv, pooled bool) {
	b.layers = append(b.layers, c)
	if pooled {
		b.halve()
	}
	b.layers = append(b.layers, nn.BatchNorm{NoScale: true}, nn.GELU{})
}
