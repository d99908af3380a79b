package zoo

import "convoy/nn"

// simplifiedLeNetConstructor returns a constructor for the simplified LeNet-5 of modern
// textbooks, with the given activation and pooling layers. It follows figure 2
// of LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
// document recognition", 1998, but connects layer C3 to all input channels, has
// a linear output layer, and pads 28×28 inputs by 2. It uses Xavier
// initialisation.
func simplifiedLeNetConstructor(activation, pool nn.Layer) func(classes int) nn.Chain {
	return func(classes int) nn.Chain {
		return nn.Chain{
			nn.Conv{Out: 6, Kernel: 5, Pad: 2},
			activation, pool,
			nn.Conv{Out: 16, Kernel: 5},
			activation, pool,
			nn.Flatten{},
			nn.Linear{Out: 120},
			activation,
			nn.Linear{Out: 84},
			activation,
			nn.Linear{Out: classes},
		}
	}
}

var leNet = Model{
	Name:     "lenet",
	Doc:      "LeNet-5 (1998) with sigmoids and average pooling; 28×28 grey images",
	Defaults: balancedInitDefaults(0.1),
	Layers:   simplifiedLeNetConstructor(nn.Sigmoid{}, nn.AvgPool{Kernel: 2}),
	Input:    nn.Shape{C: 1, H: 28, W: 28},
}

var leNetReLU = Model{
	Name:     "lenet-relu",
	Doc:      "LeNet-5 with today's ReLU and max pooling; learns many times faster",
	Defaults: PlainSGDDefaults,
	Layers:   simplifiedLeNetConstructor(nn.ReLU{}, nn.MaxPool{Kernel: 2}),
	// Mapping pixel values to the fixed range −2 to 2 works as well as
	// standardising with the data set's mean and standard deviation, and lets
	// the model run without the data set.
	HardData: Defaults{LR: 0.12, Momentum: 0.9, ClipNorm: 1, Schedule: "cosine", Init: "auto", Normalize: "range", Low: -2, High: 2},
	Input:    nn.Shape{C: 1, H: 28, W: 28},
}

var leNetBN = Model{
	Name:     "lenet-bn",
	Doc:      "LeNet-5 with batch normalisation (2015) before each sigmoid",
	Defaults: batchNormDefaults(0.5, 2),
	Layers:   simplifiedLeNetConstructor(nn.Chain{nn.BatchNorm{}, nn.Sigmoid{}}, nn.AvgPool{Kernel: 2}),
	Input:    nn.Shape{C: 1, H: 28, W: 28},
}
