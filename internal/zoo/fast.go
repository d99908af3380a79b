package zoo

import "convoy/nn"

// FastNet configures a family of small convolutional networks without skip
// connections, which reach a given accuracy with little computation. The design
// follows airbench (Jordan, "94% on CIFAR-10 in 3.29 seconds on a single GPU",
// 2024): patch whitening, pooling before batch normalisation, and GELU. The
// networks should be initialised with nn.Identity.
//
// These networks are not in All, because their layers depend on the input size.
// A job that sets the key effort gets them as an explicit list of layers.
type FastNet struct {
	// Widths holds the number of channels in the network's stem, first stage
	// and second stage.
	Widths [3]int
	// Deep adds a 3×3 convolution to the network's stem, unless the stem
	// already needs further convolutions to downsample large images.
	Deep bool
}

// maxFastNetFirstStagePixels is the largest area (height × width) that the feature
// maps may have when they enter the network's first stage. The stem downsamples
// until they fit.
const maxFastNetFirstStagePixels = 24 * 24

// Layers returns the network's layers for the input shape in and a number of
// classes. The larger the images, the more often the stem halves the
// resolution.
func (f FastNet) Layers(in nn.Shape, classes int) nn.Chain {
	patch := min(2, in.H, in.W)
	b := fastNetBuilder{nn.Chain{nn.Whiten{Kernel: patch}}, in.H - patch + 1, in.W - patch + 1}
	if b.featureMapHeight*b.featureMapWidth > 16*16 {
		b.featureMapHeight, b.featureMapWidth = b.featureMapHeight/2+1, b.featureMapWidth/2+1
		b.addConvBlock(nn.Conv{Out: f.Widths[0], Kernel: 2, Stride: 2, Pad: 1, NoBias: true}, false)
	} else {
		b.addConvBlock(samePaddedConvNoBias(f.Widths[0], 3, 1), false)
	}
	if b.exceedsPixelsAndCanHalve(maxFastNetFirstStagePixels) {
		b.addMaxPool()
	}
	if f.Deep && !b.exceedsPixelsAndCanHalve(maxFastNetFirstStagePixels) {
		b.addConvBlock(samePaddedConvNoBias(f.Widths[0], 3, 1), false)
	}
	for b.exceedsPixelsAndCanHalve(maxFastNetFirstStagePixels) {
		b.addConvBlock(samePaddedConvNoBias(f.Widths[0], 3, 1), true)
	}
	for _, width := range f.Widths[1:] {
		b.addConvBlock(samePaddedConvNoBias(width, 3, 1), b.exceedsPixelsAndCanHalve(4*4))
		b.addConvBlock(samePaddedConvNoBias(width, 3, 1), false)
	}
	return append(b.layers, nn.GlobalAvgPool{}, nn.Flatten{}, nn.Linear{Out: classes})
}

// A fastNetBuilder accumulates the layers of a network, and tracks the height
// and width of the last layer's feature maps.
type fastNetBuilder struct {
	layers                            nn.Chain
	featureMapHeight, featureMapWidth int
}

// exceedsPixelsAndCanHalve reports whether the current feature maps have more than
// maxPixels pixels, and both of their sides are long enough to be halved.
func (b *fastNetBuilder) exceedsPixelsAndCanHalve(maxPixels int) bool {
	return b.featureMapHeight*b.featureMapWidth > maxPixels && min(b.featureMapHeight, b.featureMapWidth) > 1
}

func (b *fastNetBuilder) addMaxPool() {
	b.layers = append(b.layers, nn.MaxPool{Kernel: 2, Ceil: b.featureMapHeight%2+b.featureMapWidth%2 > 0})
	b.featureMapHeight, b.featureMapWidth = (b.featureMapHeight+1)/2, (b.featureMapWidth+1)/2
}

func (b *fastNetBuilder) addConvBlock(c nn.Conv, pooled bool) {
	b.layers = append(b.layers, c)
	if pooled {
		b.addMaxPool()
	}
	b.layers = append(b.layers, nn.BatchNorm{NoScale: true}, nn.GELU{})
}
