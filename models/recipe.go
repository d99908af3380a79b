package models

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"

	"convoy/gradient"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/text"
	"convoy/job"
	"convoy/models/inputsize"
	"convoy/nn"
	"convoy/optim"
)

// Of finds the model that a recipe names or lists, with its auxiliary classifiers
// and its initial weights where the recipe asks for them.
func Of(r job.Recipe) (Model, error) {
	m, err := withAuxiliary(r)
	if err != nil || r.Init == "" || r.Init == job.InitBalanced {
		return m, err
	}
	return m.withInit(r.Init)
}

// inits are those that a recipe can name, beside job.InitBalanced.
var inits = map[string]nn.Init{job.InitHe: nn.He, job.InitLeCun: nn.LeCun, job.InitIdentity: nn.Identity}

// withInit returns the model with other initial weights than Xavier's. It rejects a model
// whose layers prescribe their own.
func (m Model) withInit(init string) (Model, error) {
	layers := m.Layers
	if own := layers(2); m.Name != job.Listed && reflect.DeepEqual(own, own.Initialised(inits[init])) {
		return Model{}, fmt.Errorf("model %s has the initial weights of its authors: leave out model.init", m.Name)
	}
	m.Layers = func(classes int) nn.Chain { return layers(classes).Initialised(inits[init]) }
	return m, nil
}

func withAuxiliary(r job.Recipe) (Model, error) {
	m, err := modelOf(r)
	if err != nil || !r.Auxiliary {
		return m, err
	}
	if m.Auxiliary == nil {
		return Model{}, fmt.Errorf("model %s has no auxiliary classifiers: leave out model.auxiliary", m.Name)
	}
	m.Layers = m.Auxiliary
	return m, nil
}

// ForRecipe builds the network that a recipe names for the recipe's data.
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
	err = adviseResize(err, r.Input.Pad)
	if err == nil && len(r.Weights.Freeze) > 0 {
		net, err = frozen(net, r)
	}
	if err == nil {
		err = checkStages(net, r.Stages)
	}
	if err == nil {
		_, err = r.GroupsOf(net.Layout())
	}
	if err == nil {
		err = checkEnd(net, r)
	}
	if err == nil && r.Init == job.InitBalanced {
		err = canBalance(net)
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

// adviseResize adds the remedy to an error about the size of the input, and returns other errors as they
// are. pad is the border that the job adds to each side of a resized image.
func adviseResize(err error, pad int) error {
	var refused inputsize.Error
	switch {
	case errors.As(err, &refused):
		return fmt.Errorf("%w; %s; a job file has the key input.resize", err, refused.Remedy(func(in nn.Shape) string {
			h, w := max(1, in.H-2*pad), max(1, in.W-2*pad)
			return "--resize " + strconv.Itoa(h) + text.If(w != h, "x"+strconv.Itoa(w))
		}))
	case tooSmall(err): // the network has another fault too, which hides the size that works
		return fmt.Errorf("%w; enlarge the images with --resize; a job file has the key input.resize", err)
	}
	return err
}

// frozen applies model.freeze and model.update_statistics.
func frozen(net *nn.Net, r job.Recipe) (*nn.Net, error) {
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

// OptionsOf says how a network is computed under a recipe.
func OptionsOf(r job.Recipe) nn.Options {
	return nn.Options{
		Direct: r.Algorithm == job.AlgorithmDirect, Int16: r.Precision == job.PrecisionInt16, Mixed: r.Precision == job.PrecisionMixed,
		Loss: lossOf(r), Freezable: slices.ContainsFunc(r.Stages, freezes),
	}
}

// Initial is state 0 of a recipe: the network's initial parameters and empty
// optimizer slots. It is bit-for-bit reproducible on every machine.
func Initial(r job.Recipe) (*optim.State, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return nil, err
	}
	s := ZerosOf(net, r)
	net.Init(r.Seed, s.Params)
	adjust(net, r, s.Params)
	return s, nil
}

// adjust changes a network's own initial parameters to those of a recipe.
func adjust(net *nn.Net, r job.Recipe, params []float32) {
	if r.Init == job.InitBalanced {
		balance(net, params)
	}
	if start := headRuleOf(r.Data.Kind()).start; start != nil {
		start(net, params)
	}
}

// Zeros is a state of a network and an optimizer, all zeros.
func Zeros(net *nn.Net, r optim.Rule) *optim.State {
	return optim.StateOf(r, layoutOf(net), floats.Make(net.NumParams()))
}

// ZerosOf is ZerosFor with the recipe's network at hand.
func ZerosOf(net *nn.Net, r job.Recipe) *optim.State {
	return optim.StateFor(r, layoutOf(net), floats.Make(net.NumParams()))
}

func layoutOf(net *nn.Net) []optim.Tensor {
	return lists.Map(net.Layout(), func(t gradient.Tensor) optim.Tensor { return optim.Tensor(t) })
}

// ZerosFor is Zeros for a recipe: what a state of its job is read into.
func ZerosFor(r job.Recipe) (*optim.State, error) {
	net, err := ForRecipe(r)
	if err != nil {
		return nil, err
	}
	return ZerosOf(net, r), nil
}
