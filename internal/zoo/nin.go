package zoo

import "convoy/nn"

// networkInNetwork is the Network in Network model (Lin, Chen and Yan, 2014) with AlexNet's
// first kernel sizes, as in Zhang et al., "Dive into Deep Learning", section
// 8.3. It uses Xavier initialisation.
var networkInNetwork = Model{
	Name:     "nin",
	Doc:      "Network in network (2014); 224×224 images",
	Defaults: balancedInitDefaults(0.01),
	Input:    nn.Shape{C: 1, H: 224, W: 224},
	Layers:   networkInNetworkLayers,
}

func networkInNetworkLayers(classes int) nn.Chain {
	pool := nn.MaxPool{Kernel: 3, Stride: 2}
	return nn.Chain{
		mlpconv(nn.Conv{Out: 96, Kernel: 11, Stride: 4}), pool,
		mlpconv(nn.Conv{Out: 256, Kernel: 5, Pad: 2}), pool,
		mlpconv(nn.Conv{Out: 384, Kernel: 3, Pad: 1}), pool,
		nn.Dropout{Rate: 0.5},
		mlpconv(nn.Conv{Out: classes, Kernel: 3, Pad: 1}),
		nn.GlobalAvgPool{},
	}
}

// mlpconv returns a Network in Network block: the given convolution followed by
// two 1×1 convolutions, which act as a small MLP at each pixel. Each
// convolution has a ReLU.
func mlpconv(first nn.Conv) nn.Chain {
	each := nn.Conv{Out: first.Out, Kernel: 1}
	return nn.Chain{withReLU(first), withReLU(each), withReLU(each)}
}
