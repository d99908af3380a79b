package zoo

import "convoy/nn"

// lenet is LeNet-5 (LeCun, Bottou, Bengio and Haffner, "Gradient-based learning applied to
// document recognition", 1998) in the simplified form of today's textbooks: figure 2 with
// a full C3, a plain output layer and, for inputs of 28×28, a padding of 2. Initial
// weights: Xavier.
func lenet(activation, pool nn.Layer) func(classes int) nn.Chain {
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
	Defaults: balanced(0.1),
	Layers:   lenet(nn.Sigmoid{}, nn.AvgPool{Kernel: 2}),
	Input:    nn.Shape{C: 1, H: 28, W: 28},
}

var leNetReLU = Model{
	Name:     "lenet-relu",
	Doc:      "LeNet-5 with today's ReLU and max pooling; learns many times faster",
	Defaults: Plain,
	Layers:   lenet(nn.ReLU{}, nn.MaxPool{Kernel: 2}),
	// This range works as well as the data set's mean and deviation, and lets the model run
	// without the data set.
	HardData: Defaults{LR: 0.12, Momentum: 0.9, ClipNorm: 1, Schedule: "cosine", Init: "auto", Normalize: "range", Low: -2, High: 2},
	Input:    nn.Shape{C: 1, H: 28, W: 28},
}

var leNetBN = Model{
	Name:     "lenet-bn",
	Doc:      "LeNet-5 with batch normalisation (2015) before each sigmoid",
	Defaults: batchNormalised(0.5, 2),
	Layers:   lenet(nn.Chain{nn.BatchNorm{}, nn.Sigmoid{}}, nn.AvgPool{Kernel: 2}),
	Input:    nn.Shape{C: 1, H: 28, W: 28},
}
