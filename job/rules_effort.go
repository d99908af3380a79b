package job

import (
	"cmp"
	"errors"
	"math"

	"convoy/internal/jobfacts"
	"convoy/internal/target"
	"convoy/internal/zoo"
	"convoy/nn"
)

// This file has what the key effort chooses, besides the rates of rules_muon.go. Each value follows from the
// level, the data set and the network. A typed key replaces one value, and changes another only where the
// two would contradict each other. docs/reference/studies.md has the experiments.

// A level is one value of effort. Each takes about three times the arithmetic of the one before.
type level struct {
	// These are for a job without a model.
	network   zoo.FastNet
	side      int     // larger images are reduced to about side × side pixels
	epochs    int     // on levelExamples
	smoothing float32 // of the labels; 0 means usualSmoothing

	modelEpochs int // for the job's own model, likewise

	// These are for fine-tuning.
	tuningEpochs int     // of all layers
	resizedCrop  float32 // see Augment
}

var levels = [...]level{
	1: {network: zoo.FastNet{Widths: [3]int{32, 64, 96}}, side: 64, epochs: 2, modelEpochs: 3, tuningEpochs: 3, resizedCrop: 0.7},
	// Level 2 is the longest one without shifts.
	2: {network: zoo.FastNet{Widths: [3]int{32, 64, 96}, Deep: true}, side: 64, epochs: 7, smoothing: 0.2, modelEpochs: 9, tuningEpochs: 9, resizedCrop: 0.5},
	3: {network: zoo.FastNet{Widths: [3]int{32, 96, 128}, Deep: true}, side: 72, epochs: 10, modelEpochs: 27, tuningEpochs: 27, resizedCrop: 0.35},
	4: {network: zoo.FastNet{Widths: [3]int{48, 128, 192}, Deep: true}, side: 128, epochs: 15, modelEpochs: 81, tuningEpochs: 81, resizedCrop: 0.25},
}

// MaxEffort is the highest value of File.Effort.
const MaxEffort = len(levels) - 1

const (
	// Smaller sets get more epochs, by the square root of their share, down to tinySet examples.
	levelExamples, tinySet = 50_000, 300
	// Sets with largeSet examples get a wider network.
	largeSet = 150_000
	// Augmentation pays once an example is seen this often: shifts, and then larger ones with cutout.
	shiftEpochs, cutoutEpochs = 8, 40
	usualSmoothing            = 0.1
)

// level returns the zero level for a job without an effort, or with one that Check rejects.
func (f File) level() level {
	if f.Effort < 0 || f.Effort > MaxEffort {
		return level{}
	}
	return levels[f.Effort]
}

func (f File) hasEffort() bool { return f.level() != level{} && !f.isRecord() }

func (f File) checkEffort() error {
	if f.Effort > 0 && f.isRecord() {
		return errors.New("effort chooses the keys that a job leaves out, but a run's job file gives them all: start a new job with `coordinator train FOLDER --effort N`")
	}
	return nil
}

// choosesNetwork reports whether the effort chooses the job's network.
func (f File) choosesNetwork() bool {
	unnamed := !f.NamesModel() || f.chosen("model.name") == OriginEffort
	return f.hasEffort() && unnamed && f.Weights.From == "" && !f.Pretrained
}

// awaitsFastNetwork reports whether the job needs the input size and a sketch of the effort's network, because its
// images have yet to be read.
func awaitsFastNetwork(f *draft) bool {
	return f.choosesNetwork() && f.chosen("model.name") != OriginEffort && f.Weights.Loaded == Loaded{}
}

// getsFastNetwork is false for the job of a fold, which keeps the network that was whitened.
func getsFastNetwork(f *draft) bool {
	return f.method == effortFromScratch && f.choosesNetwork() && f.Weights.Loaded == Loaded{}
}

// chooseNetwork chooses the input size and the layers. Without a data set, that is the size to which
// images are brought if they differ.
func (f *draft) chooseNetwork() {
	l, d := f.level(), f.data
	if f.claim(OriginEffort, "input.resize") {
		f.Input.Height, f.Input.Width = l.resize(d)
	}
	network := l.network
	if d.Train >= largeSet {
		for i := range network.Widths {
			network.Widths[i] += network.Widths[i] / 32 * 16
		}
	}
	network.Widths[2] = max(network.Widths[2], min(32*ceilDiv(2*d.Classes, 32), 512))
	height, width := f.Input.Size(d)
	f.claim(OriginEffort, "model.name", "model.layers")
	choose(f, OriginEffort, "name", &f.Name, jobfacts.FastNetwork)
	f.Model, f.Layers = Listed, List(network.Layers(nn.Shape{H: max(1, height), W: max(1, width)}, max(1, d.Classes)))
	choose(f, OriginEffort, "model.init", &f.Init, InitIdentity)
}

// resize returns the level's input.resize. Stored images are not enlarged, and keep their aspect ratio.
func (l level) resize(d Data) (height, width int) {
	storedForIt := d.Height == l.side && d.Width == l.side
	if d.Height == 0 || storedForIt {
		return l.side, l.side
	}
	scale := float64(l.side) / math.Sqrt(float64(d.Height)*float64(d.Width))
	if scale > 0.9 {
		return 0, 0
	}
	scaled := func(side int) int { return min(side, 8*max(1, int(math.Round(scale*float64(side)/8)))) }
	return scaled(d.Height), scaled(d.Width)
}

// levelEpochs returns the level's epochs from scratch.
func (f File) levelEpochs(d Data) int {
	epochs := f.level().modelEpochs
	if f.choosesNetwork() {
		epochs = f.level().epochs
	}
	return int(float64(epochs) * math.Sqrt(levelExamples/float64(min(max(d.Train, tinySet), levelExamples))))
}

// chooseEffortLength chooses the epochs and the optimizer of a network that trains from scratch.
func (f *draft) chooseEffortLength() {
	choose(f, OriginEffort, "epochs", &f.Epochs, f.levelEpochs(f.data))
	choose(f, OriginEffort, "optimizer.type", &f.Optimizer.Type, OptimizerMuon)
	if f.choosesNetwork() && f.Optimizer.muon() {
		choose(f, OriginEffort, "optimizer.iterations", &f.Optimizer.Iterations, 3)
	}
}

// chooseRegularisation chooses label smoothing, augmentation and evaluation from scratch.
func (f *draft) chooseRegularisation() {
	d := f.data
	if d.Train == 0 {
		return
	}
	if f.learned().Normalised && f.lossOn(d) == LossCrossEntropy {
		smoothing := float32(usualSmoothing)
		if f.choosesNetwork() {
			smoothing = cmp.Or(f.level().smoothing, smoothing)
		}
		choose(f, OriginEffort, "label_smoothing", &f.LabelSmoothing, smoothing)
	}
	f.chooseAugment(d, f.levelEpochs(d))
	f.chooseViews(d, f.Effort > 1 && d.Kind().Has(target.Cropping))
}

// chooseAugment chooses the augmentation for a number of epochs from scratch.
func (f *draft) chooseAugment(d Data, epochs int) {
	if f.statesAugmentation() {
		return
	}
	height, width := f.augmentedSize()
	a, side := &f.Augment, min(height, width)
	var shift, cutout int
	switch {
	case !d.Kind().Has(target.Cropping):
	case epochs >= cutoutEpochs:
		shift, cutout = side/8, side*5/16
	case epochs >= shiftEpochs || f.Sampling == SamplingBalanced:
		shift = side / 14
	}
	if a.Crop == 0 {
		choose(f, OriginEffort, "augment.shift", &a.Shift, min(shift, maxPad))
	}
	choose(f, OriginEffort, "augment.cutout", &a.Cutout, min(cutout, maxInputSide))
	f.chooseFlip()
}

// chooseFlip mirrors images if the data set allows it.
func (f *draft) chooseFlip() {
	if !f.statesAugmentation() && f.claim(OriginEffort, "augment.flip") {
		f.Augment.Flip, f.Augment.Alternate = f.learned().Symmetric, f.learned().Symmetric
	}
}

// chooseViews chooses the test-time augmentation.
func (f *draft) chooseViews(d Data, shifted bool) {
	e := &f.Evaluation
	choose(f, OriginEffort, "evaluation.flip", &e.Flip, f.learned().Symmetric && f.Augment.Mirrors())
	if height, width := f.Input.Size(d); shifted {
		choose(f, OriginEffort, "evaluation.shift", &e.Shift, min(height, width)/28)
	}
	if (e.Flip || e.Shift > 0) && f.EarlyStop.Patience == 0 {
		choose(f, OriginEffort, "evaluation.views", &e.Views, ViewsLast)
	}
}

// strengthenTuning chooses the augmentation with which all layers of a pretrained network train.
func (f *draft) strengthenTuning(d Data, headOnly bool) {
	if d.Train == 0 { // the weights may yet turn out to be untrained
		return
	}
	f.chooseFlip()
	if !headOnly && !f.statesAugmentation() && f.fitSuitsRandomCrops() && d.Kind().Has(target.Cropping) {
		choose(f, OriginEffort, "augment.resized_crop", &f.Augment.ResizedCrop, f.level().resizedCrop)
	}
	f.chooseViews(d, false)
}

// fitSuitsRandomCrops reports whether random crops resemble the images of an evaluation. They never have bars.
// With squashed images, only trials can tell, and a list of layers gets none.
func (f *draft) fitSuitsRandomCrops() bool {
	return f.Input.Fit == FitCrop || f.Input.Fit == FitSquash && f.Model != Listed
}

// preferMuon fine-tunes the published ResNets with Muon. It was not compared with AdamW on other networks.
func (f *draft) preferMuon() {
	m, _ := family(f.Model)
	isResNet := m.Pretrained != zoo.Pin{} && !m.Probe && !f.scaled()
	if f.hasEffort() && f.published() && isResNet && f.claim(OriginEffort, "optimizer.type") {
		f.Optimizer.Type = OptimizerMuon
		for _, key := range []string{"optimizer.beta1", "optimizer.beta2"} { // their defaults follow the type
			f.claim(OriginEffort, key)
		}
	}
}

// lengthened returns the epochs of fine-tuning in place of the usual ones.
func (f File) lengthened(usual int) int {
	l := f.level()
	if m, _ := family(f.Model); m.Probe && f.hasEffort() { // level 1 trains only its head
		l = levels[f.Effort-1]
	}
	return usual * cmp.Or(l.tuningEpochs, tuningEpochs) / tuningEpochs
}
