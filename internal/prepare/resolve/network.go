package resolve

import (
	"errors"
	"reflect"
	"slices"

	"convoy/gradient"
	"convoy/internal/job/card"
	"convoy/internal/job/outputs"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// stepToMuonUpdateTimeRatio is how many times as long as the Muon optimizer's update a complete step should
// take. It sets the smallest default batch, so that the update takes at most a tenth of the time.
const stepToMuonUpdateTimeRatio = 10

// gatherNetworkFacts is the Gatherer that builds the job's network, and records its tensors and its size.
func (r *Resolution) gatherNetworkFacts() error {
	recipe := r.File.Recipe(*r.Facts.Data)
	if err := checkJobSettings(r.File, recipe); err != nil {
		return err
	}
	facts := job.BuiltNetwork{WithLogit: expandSingleLogitToTwoClasses(recipe, r.manifest.NamesOfClasses())}
	if r.Facts.Module != nil && !r.File.Gives("criterion.reduction") && facts.WithLogit == nil {
		facts.WithLogit = multiLabelLogits(recipe)
	}
	if facts.WithLogit != nil {
		recipe.Layers = facts.WithLogit
	}
	net, err := models.ForRecipe(recipe)
	if errors.Is(err, models.ErrStage) && len(recipe.Stages) == 2 && !r.File.Gives("stages") {
		// By default, fine-tuning first trains only the classifier head. This network has no backbone, or its
		// head is frozen, so that stage is dropped.
		facts.HeadStageFails, recipe.Stages = true, recipe.Stages[1:]
		net, err = models.ForRecipe(recipe)
	}
	if err != nil {
		return networkErrorWithKeyPosition(r.File, err)
	}
	facts.Layout, facts.Size = net.Layout(), networkSizeFacts(net)
	r.Facts.Network, r.Net, r.recipeOfBuiltNet = &facts, net, recipe
	return nil
}

// buildNetwork validates the job's recipe (r.Recipe) and builds its neural
// network, unless the Resolution has already built the network for an
// equivalent recipe.
func (r *Resolution) buildNetwork() (err error) {
	built := r.recipeOfBuiltNet
	// job.Resolve sets these two recipe fields after the network is built,
	// and they do not affect the network
	built.LastBatch.Share, built.Weights.Loaded = r.Recipe.LastBatch.Share, r.Recipe.Weights.Loaded
	if reflect.DeepEqual(built, r.Recipe) {
		return nil
	}
	if err := checkJobSettings(r.File, r.Recipe); err != nil {
		return err
	}
	if r.Net, err = models.ForRecipe(r.Recipe); err != nil {
		return networkErrorWithKeyPosition(r.File, err)
	}
	r.recipeOfBuiltNet = r.Recipe
	return nil
}

// expandSingleLogitToTwoClasses handles a binary classifier whose layer list ends in a single logit. It
// returns the layers extended to two class scores, and nil for any other network. The logit belongs to the
// positive class, or to the second class if none is named. r must have been validated.
func expandSingleLogitToTwoClasses(r job.Recipe, classes []string) []job.Layer {
	if len(r.Layers) == 0 || !card.Binary(r.Data.Kind(), r.Data.Classes) {
		return nil
	}
	r.Data.Classes, r.Stages = 1, nil
	if _, err := models.ForRecipe(r); err != nil { // the network has several outputs, or has an error that the caller will report
		return nil
	}
	if r.Positive == classes[0] {
		return outputs.WithSingleLogitHead(r.Layers, 0)
	}
	return outputs.WithSingleLogitHead(r.Layers, 1)
}

// multiLabelLogits handles a multi-label PyTorch module that ends in a sigmoid, as BCELoss needs it. Convoy's
// loss and predictions apply that sigmoid themselves, so it returns the layers without it. It returns nil
// for any other network.
func multiLabelLogits(r job.Recipe) []job.Layer {
	if len(r.Layers) == 0 || !r.Data.Several() {
		return nil
	}
	if layers := outputs.WithoutFinalSigmoid(r.Layers); len(layers) < len(r.Layers) {
		return layers
	}
	return nil
}

// networkSizeFacts returns the facts about a network's size on which the Muon optimizer's defaults depend.
func networkSizeFacts(net *nn.Net) jobfacts.Facts {
	layout := net.Layout()
	update := muonUpdateMACs(optim.RuleOf(job.Optimizer{Type: job.OptimizerMuon}), layout)
	return jobfacts.Facts{
		Layers:     len(lists.Where(layout, func(t gradient.Tensor) bool { return t.Role == gradient.Weight })),
		Parameters: net.NumParams(),
		Normalised: slices.ContainsFunc(layout, gradient.Tensor.OfBatches),
		MinBatch:   int((stepToMuonUpdateTimeRatio - 1) * update / max(1, 3*float64(net.MACs()))),
	}
}

// muonUpdateMACs returns the work of the Muon optimizer's matrix products in one step, in equivalent multiply-adds.
func muonUpdateMACs(rule optim.Rule, layout []gradient.Tensor) float64 {
	macs, _ := optim.MatrixCost(rule, layout)
	return float64(matrixProductWeight * macs)
}
