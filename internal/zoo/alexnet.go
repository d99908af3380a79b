package zoo

import "convoy/nn"

// alexNet is AlexNet (Krizhevsky, Sutskever and Hinton, "ImageNet
// classification with deep convolutional neural networks", 2012) without
// grouped convolutions and without local response normalisation, as in Zhang et
// al., "Dive into Deep Learning", section 8.1. It uses Xavier initialisation.
var alexNet = Model{
	Name:     "alexnet",
	Doc:      "AlexNet (2012) in one tower; 224×224 images",
	Defaults: balancedInitDefaults(0.02),
	Input:    nn.Shape{C: 1, H: 224, W: 224},
	Layers:   alexNetLayers,
}

func alexNetLayers(classes int) nn.Chain {
	pool := nn.MaxPool{Kernel: 3, Stride: 2}
	return nn.Chain{
		withReLU(nn.Conv{Out: 96, Kernel: 11, Stride: 4, Pad: 1}), pool,
		withReLU(nn.Conv{Out: 256, Kernel: 5, Pad: 2}), pool,
		withReLU(nn.Conv{Out: 384, Kernel: 3, Pad: 1}),
		withReLU(nn.Conv{Out: 384, Kernel: 3, Pad: 1}),
		withReLU(nn.Conv{Out: 256, Kernel: 3, Pad: 1}), pool,
		nn.Flatten{},
		linearReLUDropout(4096), linearReLUDropout(4096),
		nn.Linear{Out: classes},
	}
}

// alexNet2012 is AlexNet as Krizhevsky, Sutskever and Hinton published it in
// 2012. Grouped convolutions model the split across two GPUs (figure 2). The
// model has local response normalisation after ReLU (section 3.3), overlapping
// pooling (section 3.4) and dropout (section 4.2). Initial weights are normal
// with a standard deviation of 0.01. Initial biases are 1 in the second, fourth
// and fifth convolutions and in the hidden fully connected layers, and 0
// elsewhere (section 5).
var alexNet2012 = Model{
	Name:     "alexnet-2012",
	Doc:      "AlexNet as published (2012): two groups, normalisation; 227×227 colour images",
	Defaults: balancedInitDefaults(0.02),
	Input:    nn.Shape{C: 3, H: 227, W: 227},
	Layers:   alexNet2012Layers,
}

func alexNet2012Layers(classes int) nn.Chain {
	zero, one := nn.Gaussian(0.01, 0), nn.Gaussian(0.01, 1)
	// nn.LRN divides Alpha by Size, but the AlexNet paper does not. So the
	// paper's alpha of 1e-4 becomes 5e-4 here.
	norm := nn.LRN{Size: 5, Alpha: 5e-4, Beta: 0.75, K: 2}
	pool := nn.MaxPool{Kernel: 3, Stride: 2}
	return nn.Chain{
		withReLU(nn.Conv{Out: 96, Kernel: 11, Stride: 4, Init: zero}), norm, pool,
		withReLU(nn.Conv{Out: 256, Kernel: 5, Pad: 2, Groups: 2, Init: one}), norm, pool,
		withReLU(nn.Conv{Out: 384, Kernel: 3, Pad: 1, Init: zero}),
		withReLU(nn.Conv{Out: 384, Kernel: 3, Pad: 1, Groups: 2, Init: one}),
		withReLU(nn.Conv{Out: 256, Kernel: 3, Pad: 1, Groups: 2, Init: one}), pool,
		nn.Flatten{},
		nn.Chain{linearReLUDropout(4096), linearReLUDropout(4096)}.Initialised(one),
		nn.Linear{Out: classes, Init: zero},
	}
}

// linearReLUDropout returns a fully connected layer followed by a ReLU and by
// dropout with rate 0.5.
func linearReLUDropout(outFeatures int) nn.Chain {
	return nn.Chain{withReLU(nn.Linear{Out: outFeatures}), nn.Dropout{Rate: 0.5}}
}
