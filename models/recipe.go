package models

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/internal/text"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

// Of returns the model that a job's recipe names or defines as a list of
// layers. It adds the auxiliary classifiers and applies the weight
// initialisation scheme, if the recipe asks for them.
func Of(r job.Recipe) (Model, error) {
	m, err := modelWithOptionalAuxHeads(r)
	if err != nil || r.Init == "" || r.Init == job.InitBalanced {
		return m, err
	}
	return m.withInitScheme(r.Init)
}

// initSchemeByName maps the values of the job-file key model.init to weight
// initialisation schemes. job.InitBalanced is not listed, because
// rebalanceInitialWeights implements it.
var initSchemeByName = map[string]nn.Init{job.InitHe: nn.He, job.InitLeCun: nn.LeCun, job.InitIdentity: nn.Identity}

// withInitScheme returns the model with the named weight initialisation scheme in
// place of the default, Xavier. It returns an error for a built-in model whose
// layers all prescribe their own initialisation.
func (m Model) withInitScheme(schemeName string) (Model, error) {
	layers := m.Layers
	if own := layers(2); m.Name != job.Listed && reflect.DeepEqual(own, own.Initialised(initSchemeByName[schemeName])) {
		return Model{}, fmt.Errorf("model %s has the initial weights of its authors: leave out model.init", m.Name)
	}
	m.Layers = func(classes int) nn.Chain { return layers(classes).Initialised(initSchemeByName[schemeName]) }
	return m, nil
}

func modelWithOptionalAuxHeads(r job.Recipe) (Model, error) {
	m, err := baseModelForRecipe(r)
	if err != nil || !r.Auxiliary {
		return m, err
	}
	if m.Auxiliary == nil {
		return Model{}, fmt.Errorf("model %s has no auxiliary classifiers: leave out model.auxiliary", m.Name)
	}
	m.Layers = m.Auxiliary
	return m, nil
}

// ForRecipe builds a job's network for the input shape and the classes of the
// job's data set, and freezes the layers that the recipe r names. It returns an
// error if the recipe's settings do not fit the network.
func ForRecipe(r job.Recipe) (*nn.Net, error) {
	if err := optim.Check(r.Optimizer); err != nil {
		return nil, err
	}
	model, err := Of(r)
	if err != nil {
		return nil, err
	}
	d := r.Data
	in, err := ShapeOf(r)
	if err != nil {
		return nil, err
	}
	net, err := model.Build(d.Classes, in, OptionsOf(r))
	err = withResizeAdvice(err, r.Input.Pad)
	if err == nil && len(r.Weights.Freeze) > 0 {
		net, err = freezeLayers(net, r)
	}
	if err == nil {
		err = checkStages(net, r.Stages)
	}
	if err == nil {
		_, err = r.GroupsOf(net.Layout())
	}
	if err == nil {
		err = checkFinalActivations(net, r)
	}
	if err == nil && r.Init == job.InitBalanced {
		err = checkSupportsBalancedInit(net)
	}
	if err != nil {
		return nil, fmt.Errorf("model %s on data set %s: %w", r.Model, d.Name, err)
	}
	if net.Classes() != d.Classes {
		return nil, fmt.Errorf("model %s on data set %s: the network ends in %d values, the data has %d %s: end it with a layer such as {type: linear, out: %d}",
			r.Model, d.Name, net.Classes(), d.Classes, d.Kind().Noun(d.Classes), d.Classes)
	}
	return net, nil
}

// withResizeAdvice appends advice about --resize to an error that the input
// image size caused, and returns other errors unchanged. pad is the padding, in
// pixels, that the job adds to each side of a resized image.
func withResizeAdvice(err error, pad int) error {
	var refused InputSizeError
	switch {
	case errors.As(err, &refused):
		return fmt.Errorf("%w; %s; a job file has the key input.resize", err, refused.Remedy(func(in nn.Shape) string {
			h, w := max(1, in.H-2*pad), max(1, in.W-2*pad)
			return "--resize " + strconv.Itoa(h) + text.If(w != h, "x"+strconv.Itoa(w))
		}))
		// The images are too small, but no working size can be suggested,
		// because the network also fails to build for another reason.
	case isInputTooSmall(err):
		return fmt.Errorf("%w; enlarge the images with --resize; a job file has the key input.resize", err)
	}
	return err
}

// freezeLayers returns the network with the layers frozen that the job-file key
// model.freeze names. Batch normalisation layers that model.update_statistics
// names keep updating their running statistics.
func freezeLayers(net *nn.Net, r job.Recipe) (*nn.Net, error) {
	layout, err := gradient.Freeze(net.Layout(), r.Weights.Freeze...)
	if err != nil {
		return nil, err
	}
	named, err := gradient.Freeze(net.Layout(), r.UpdateStatistics...)
	if err != nil {
		return nil, fmt.Errorf("model.update_statistics: %w", err)
	}
	for i, t := range net.Layout() {
		if t.OfBatches() && named[i].Frozen {
			layout[i].Frozen = false
		}
	}
	return net.WithLayout(layout)
}

// OptionsOf returns the options for building a job's network: the convolution
// algorithm, the numeric precision, the loss, and whether a training stage
// freezes layers.
func OptionsOf(r job.Recipe) nn.Options {
	return nn.Options{
		Direct: r.Algorithm == job.AlgorithmDirect, Int16: r.Precision == job.PrecisionInt16, Mixed: r.Precision == job.PrecisionMixed,
		Loss: lossForRecipe(r), Freezable: slices.ContainsFunc(r.Stages, stageFreezesTensors),
	}
}

// Initial returns a job's training state before its first step: the network's
// initial parameters and zeroed optimizer state. The result is bit-for-bit
// reproducible on every machine.
func Initial(r job.Recipe) (*optim.State, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return nil, err
	}
	s := ZerosOf(net, r)
	net.Init(r.Seed, s.Params)
	adjustInitialParams(net, r, s.Params)
	return s, nil
}

// adjustInitialParams post-processes the randomly initialised parameters in
// place. It rescales them if the job selects job.InitBalanced, and initialises
// the head specially for multi-label and regression targets.
func adjustInitialParams(net *nn.Net, r job.Recipe, params []float32) {
	if r.Init == job.InitBalanced {
		rebalanceInitialWeights(net, params)
	}
	if start := headPolicyForTask(r.Data.Kind()).initHeadParams; start != nil {
		start(net, params)
	}
}

// Zeros allocates a training state for the network and the update rule r, with
// all parameters and optimizer state set to zero.
func Zeros(net *nn.Net, r optim.Rule) *optim.State {
	return optim.StateOf(r, net.Layout(), floats.Make(net.NumParams()))
}

// ZerosOf allocates a zeroed training state for a job. Unlike ZerosFor, it
// takes the job's network, as ForRecipe has built it.
func ZerosOf(net *nn.Net, r job.Recipe) *optim.State {
	return optim.StateFor(r, net.Layout(), floats.Make(net.NumParams()))
}

// ZerosFor builds a job's network, and allocates a zeroed training state into
// which a checkpoint of that job can be loaded.
func ZerosFor(r job.Recipe) (*optim.State, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return nil, err
	}
	return ZerosOf(net, r), nil
}
