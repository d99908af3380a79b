package resolve

import (
	"errors"
	"reflect"
	"slices"

	"convoy/gradient"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/job/card"
	"convoy/models"
	"convoy/models/outputs"
	"convoy/nn"
	"convoy/optim"
)

// stepsPerUpdate is how many times as long as Muon's update a step should take.
const stepsPerUpdate = 10

// describeNetwork builds the job's network, and gathers the facts about it.
func (r *Resolution) describeNetwork() error {
	recipe := r.File.Recipe(*r.Facts.Data)
	if err := checkKeys(r.File, recipe); err != nil {
		return err
	}
	facts := job.BuiltNetwork{WithLogit: withLogit(recipe, r.manifest.NamesOfClasses())}
	if facts.WithLogit != nil {
		recipe.Layers = facts.WithLogit
	}
	net, err := models.ForRecipe(recipe)
	if errors.Is(err, models.ErrStage) && len(recipe.Stages) == 2 && !r.File.Gives("stages") {
		// The defaults train the head first, but this network has no backbone, or a frozen head.
		facts.HeadStageFails, recipe.Stages = true, recipe.Stages[1:]
		net, err = models.ForRecipe(recipe)
	}
	if err != nil {
		return networkError(r.File, err)
	}
	facts.Layout, facts.Size = net.Layout(), sizeOf(net)
	r.Facts.Network, r.Net, r.built = &facts, net, recipe
	return nil
}

// build checks the keys of r.Recipe and builds its network, unless that was done for an equivalent recipe.
func (r *Resolution) build() (err error) {
	built := r.built
	built.LastBatch.Share, built.Weights.Loaded = r.Recipe.LastBatch.Share, r.Recipe.Weights.Loaded // the last rules set these
	if reflect.DeepEqual(built, r.Recipe) {
		return nil
	}
	if err := checkKeys(r.File, r.Recipe); err != nil {
		return err
	}
	if r.Net, err = models.ForRecipe(r.Recipe); err != nil {
		return networkError(r.File, err)
	}
	r.built = r.Recipe
	return nil
}

// withLogit returns job.BuiltNetwork.WithLogit. The one value is the logit of the positive class, or else of
// the second. r must be checked.
func withLogit(r job.Recipe, classes []string) []job.Layer {
	if len(r.Layers) == 0 || !card.Binary(r.Data.Kind(), r.Data.Classes) {
		return nil
	}
	r.Data.Classes, r.Stages = 1, nil
	if _, err := models.ForRecipe(r); err != nil { // it has more outputs, or an error that the caller will find
		return nil
	}
	if r.Positive == classes[0] {
		return outputs.WithLogit(r.Layers, 0)
	}
	return outputs.WithLogit(r.Layers, 1)
}

// sizeOf returns the facts that the defaults of Muon depend on.
func sizeOf(net *nn.Net) jobfacts.Facts {
	layout := net.Layout()
	update := matrixMACs(optim.RuleOf(job.Optimizer{Type: job.OptimizerMuon}), layout)
	return jobfacts.Facts{
		Layers:     len(lists.Where(layout, func(t gradient.Tensor) bool { return t.Role == gradient.Weight })),
		Parameters: net.NumParams(),
		Normalised: slices.ContainsFunc(layout, gradient.Tensor.OfBatches),
		MinBatch:   int((stepsPerUpdate - 1) * update / max(1, 3*float64(net.MACs()))),
	}
}

// matrixMACs returns the work of Muon's matrices in a step. Each of their multiply-adds takes about as long
// as three of a convolution, most of which Winograd's algorithm saves.
func matrixMACs(rule optim.Rule, layout []gradient.Tensor) float64 {
	macs, _ := optim.MatrixCost(rule, layout)
	return float64(3 * macs)
}
