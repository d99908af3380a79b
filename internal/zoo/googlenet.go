package zoo

import "convoy/nn"

// googLeNet is GoogLeNet (Szegedy et al., "Going deeper with convolutions",
// 2015, table 1) without normalisation and dropout, as in Zhang et al., "Dive
// into Deep Learning", section 8.4. The two auxiliary classifiers (section 5 of
// the paper) are optional. The model uses Xavier initialisation.
var googLeNet = Model{
	Name:     "googlenet",
	Doc:      "GoogLeNet (2014), nine inception blocks; 96×96 images",
	Defaults: balancedInitDefaults(0.02),
	Input:    nn.Shape{C: 1, H: 96, W: 96},
	Layers: func(classes int) nn.Chain {
		return googLeNetLayers(classes, nn.Chain{})
	},
	Auxiliary: func(classes int) nn.Chain {
		return googLeNetLayers(classes, googLeNetAuxiliaryClassifier(classes))
	},
}

// googLeNetAuxiliaryClassifier returns one of GoogLeNet's two auxiliary classifiers,
// whose loss has the weight 0.3.
func googLeNetAuxiliaryClassifier(classes int) nn.Layer {
	return nn.Auxiliary{Weight: 0.3, Chain: nn.Chain{
		nn.AvgPool{Kernel: 5, Stride: 3},
		withReLU(nn.Conv{Out: 128, Kernel: 1}),
		nn.Flatten{},
		withReLU(nn.Linear{Out: 1024}),
		nn.Dropout{Rate: 0.7},
		nn.Linear{Out: classes},
	}}
}

// googLeNetLayers returns GoogLeNet's layers, with auxiliary inserted after the
// Inception modules 4a and 4d. auxiliary is an auxiliary classifier, or an
// empty chain for a network without one.
func googLeNetLayers(classes int, auxiliary nn.Layer) nn.Chain {
	pool := nn.MaxPool{Kernel: 3, Stride: 2, Pad: 1}
	return nn.Chain{
		withReLU(nn.Conv{Out: 64, Kernel: 7, Stride: 2, Pad: 3}), pool,
		withReLU(nn.Conv{Out: 64, Kernel: 1}),
		withReLU(nn.Conv{Out: 192, Kernel: 3, Pad: 1}), pool,
		inception(64, 96, 128, 16, 32, 32),
		inception(128, 128, 192, 32, 96, 64), pool,
		inception(192, 96, 208, 16, 48, 64), auxiliary,
		inception(160, 112, 224, 24, 64, 64),
		inception(128, 128, 256, 24, 64, 64),
		inception(112, 144, 288, 32, 64, 64), auxiliary,
		inception(256, 160, 320, 32, 128, 128), pool,
		inception(256, 160, 320, 32, 128, 128),
		inception(384, 192, 384, 48, 128, 128),
		nn.GlobalAvgPool{},
		nn.Linear{Out: classes},
	}
}

// inception returns an Inception module. Its arguments are the channel counts
// in table 1 of the GoogLeNet paper: #1×1, #3×3 reduce, #3×3, #5×5 reduce, #5×5
// and pool proj.
func inception(c1, reduce3, c3, reduce5, c5, proj int) nn.Layer {
	return nn.Inception{Conv1: c1, Reduce3: reduce3, Conv3: c3, Reduce5: reduce5, Conv5: c5, Proj: proj}
}
