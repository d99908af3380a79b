package job

import (
	"slices"
	"strings"

	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/nn"
)

// This file has the rules that fit a list of layers, which came with the job's weights, to its data set.

// twoClasses reports whether each image has one of two classes, so that one output can stand for both.
func (d Data) twoClasses() bool { return d.Kind().Has(target.Ranking) && d.Classes == 2 }

func hasRunAndData(f *draft) bool {
	return f.facts.Run != nil && f.facts.Splits != nil && f.Weights.Loaded == Loaded{}
}

// fitRun gives inherited layers an output for each class. One logit stays if the data has two classes. A job
// with its own model is told which settings of the run it lacks.
func (f *draft) fitRun() {
	defer f.adjusted(f.File, lookup("model.layers"))
	d, run, last := f.facts.Splits.Data, f.facts.Run, len(f.Layers)-1
	hasLogit := f.facts.RunHasLogit && last >= 0 && f.Layers[last] == run.Layers[len(run.Layers)-1]
	switch {
	case f.Origin("model.layers") != OriginWeights:
		f.compareInput()
	case !hasLogit:
		f.resizeHead(run.Data.Classes, d)
	case !d.twoClasses():
		f.Layers = f.Layers[:last]
		f.resizeHead(1, d)
	}
}

// compareInput tells a job if the run of its weights has prepared images in another way.
func (f *draft) compareInput() {
	following := f.File.draft(f.facts)
	following.takeRun()
	if following.err == nil && following.Input != f.Input {
		f.tell(notice.Notef("other_input", "the job prepares images in another way than the training of the weights").
			Advise("to prepare them as in that training, add --set %s", strings.Join(following.taken, " --set ")))
	}
}

// resizeHead finds the last layer with this number of outputs, and gives it one output for each class of d.
func (f *draft) resizeHead(outputs int, d Data) {
	f.Layers = slices.Clone(f.Layers)
	for i, l := range slices.Backward(f.Layers) {
		if l.Out == outputs {
			f.Layers[i].Out = d.Classes
			return
		}
	}
}

func hasModuleAndData(f *draft) bool {
	return f.facts.Module != nil && f.facts.Splits != nil && f.Origin("model.layers") == OriginWeights
}

// fitModule gives a converted network an output for each class, and the channels that it expects.
func (f *draft) fitModule() {
	defer f.adjusted(f.File, lookup("model.layers"))
	m, d := f.facts.Module, f.facts.Splits.Data
	if m.RepeatsGrey(d.Channels) {
		repeat := nn.Named{Name: "grey_to_rgb", Layer: nn.Concat{Layers: nn.Chain{nn.Slice{}, nn.Slice{}, nn.Slice{}}}}
		f.Layers = append(List(nn.Chain{repeat}), f.Layers...)
		f.tell(notice.Detailf("grey_to_rgb", "the images are grey, so the module gets each of them in all three channels"))
	}
	if !m.HasOutputsFor(d.Classes, d.twoClasses()) {
		f.resizeHead(m.Classes, d)
	}
	if f.quickenStatistics() {
		f.tell(notice.Detailf("statistics_momentum", "batch normalisation gets the momentum 0.1, because with the module's its running statistics would lag far behind").
			Advise("a job with a PyTorch optimizer object keeps the module's"))
	}
}

// quickenStatistics gives the batch normalisations of an untrained, converted network at least PyTorch's
// default momentum, and reports whether that has changed any. Smaller ones are meant for ImageNet's
// 100,000 steps: after a few hundred, an evaluation would still see much of the initial statistics.
func (f *draft) quickenStatistics() bool {
	if f.module() == nil || !f.Weights.Partial || f.fromScript() {
		return false
	}
	network, err := networkOf(f.Layers)
	if err != nil || !raiseMomentum(network) {
		return false
	}
	f.Layers = List(network)
	return true
}

// raiseMomentum reports whether it has changed a layer.
func raiseMomentum(network nn.Chain) (raised bool) {
	const pytorchMomentum = 0.1
	for i, l := range network {
		spec := nn.SpecOf(l)
		for _, a := range spec.Attributes {
			if inner, nested := a.Value.(*nn.Chain); nested {
				raised = raiseMomentum(*inner) || raised
			} else if momentum, ok := a.Value.(*float32); ok && a.Name == "momentum" && *momentum < pytorchMomentum {
				*momentum, raised = pytorchMomentum, true
			}
		}
		network[i] = spec.Layer()
	}
	return raised
}
