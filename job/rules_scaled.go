package job

import (
	"convoy/internal/numeric/fmath"
	"convoy/internal/zoo"
)

// This file adapts the defaults of fine-tuning, which suit ResNets, to networks with zoo.Scales.
// Adam moves each weight by about the learning rate, however small the weight or large its input is.
//
// The late 1×1 convolutions of the MobileNets and of EfficientNet have weights a half to an eighth
// of ResNet-18's size, and given statistics do not normalise a change away. One step at ResNet's
// rate changes their features by 50 to 110 %. Their heads get up to six times as large features, so
// the logits grow that much faster, and the model becomes too sure.
const (
	// The head has ResNet's rates if the features have this norm.
	usualFeatures = 4.5
	// The backbone has ResNet's rates at this sensitivity.
	usualSensitivity = 0.6
	// A measured network keeps all of ResNet's defaults up to these sizes.
	maxUsualFeatures, maxUsualSensitivity = 20, 1.6
	// The smaller steps need more epochs than tuningEpochs.
	scaledTuningEpochs = 4
	// smallSide is the side of the photos for zoo.Scales.SmallFeatures.
	smallSide = 64.0
)

func (f *draft) scales() zoo.Scales {
	if m := f.module(); m != nil {
		return m.scales()
	}
	m, _ := family(f.Model)
	return m.Scales
}

func (f *draft) scaled() bool { return f.scales() != zoo.Scales{} }

// rateShares returns the rates of the head and of the backbone as shares of ResNet's. The norm of
// the features is about a power of the images' side.
func (f *draft) rateShares(d Data) (head, backbone float64) {
	if !f.scaled() {
		return 1, 1
	}
	s := f.scales()
	power := fmath.Log(s.SmallFeatures/s.Features) / fmath.Log(smallSide/headSide)
	features := s.Features * fmath.Exp(power*fmath.Log(f.relativeSide(d)))
	return usualFeatures / features, usualSensitivity / s.Sensitivity
}

// tuningEpochs returns for how many epochs all layers train after the head.
func (f *draft) tuningEpochs() int {
	if f.scaled() {
		return f.lengthened(scaledTuningEpochs)
	}
	return f.lengthened(tuningEpochs)
}
