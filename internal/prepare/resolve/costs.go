package resolve

import (
	"slices"

	"convoy/gradient"
	"convoy/internal/cluster/steptime"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// These constants convert overheads to the multiply-adds that take roughly as long. They need not be exact,
// because a running job's estimate relies on them only until a stage's steps have been measured.
const (
	// updateMACsPerParameter is the cost of summing, checking and applying the
	// gradient of one parameter, in equivalent multiply-adds.
	updateMACsPerParameter = 600
	// messagingMACsPerStep is the cost of sending and handling the messages of
	// one step, in equivalent multiply-adds.
	messagingMACsPerStep = 2e7
	// matrixProductWeight is how many times each multiply-add of an optimizer's matrix product counts. It is
	// more than 1, because Winograd's algorithm saves most of a convolution's multiply-adds.
	matrixProductWeight = 3
)

// StageCosts returns the multiply-adds of each training stage of a job, from which
// package ledger estimates the job's remaining time. It returns nil if all layers
// train throughout and there is no teacher, or if this release cannot build the
// network.
func StageCosts(r job.Recipe) (costs []steptime.StageCost) {
	if len(r.Stages)+len(r.Weights.Freeze) == 0 && !r.Taught() || r.Data.Manifest == "" {
		return nil
	}
	whole, err := models.ForRecipe(r)
	if err != nil {
		return nil
	}
	features, err := models.FeaturesOf(whole, r)
	if err != nil {
		return nil
	}
	extracted := make([]bool, len(features))
	for _, s := range steptime.TrainingStages(r) {
		net, err := models.ForStage(whole, s.Stage)
		if err != nil {
			return nil
		}
		c := CostWithoutFeatureCache(net, r)
		for i, f := range features {
			pass := &c.PerTrainingExample
			if f.Evaluation {
				pass = &c.PerEvaluationExample
			}
			repeats := f.Evaluation || models.Repeats(s.Augmentation(r.Augment))
			coversStage := f.First <= s.Index && s.Index <= f.Last
			if !repeats || !coversStage || f.Cut != models.CutOf(net, f.Evaluation) {
				continue
			}
			saved := float64(f.Cut.MACs)
			if f.Shared && !extracted[i] {
				c.FeatureExtractionMACs, extracted[i] = c.FeatureExtractionMACs+float64(saved*float64(f.Examples*f.Versions)), true
			}
			if !f.Final {
				*pass = steptime.ExampleCost{UncacheableMACs: pass.UncacheableMACs - saved, FrozenLayerMACs: saved, FeatureCacheFillStageIndex: f.First, IsFeatureCachePrefilled: f.Shared}
			}
		}
		costs = append(costs, c)
	}
	costs[0].TeacherLogitPassMACs = float64(r.Data.Train) * float64(models.TeacherAnswers(r).Cut.MACs)
	return costs
}

// CostWithoutFeatureCache returns the work of a training stage if no features are cached. The backward pass
// costs twice the forward pass, and stops at the first trainable layer.
func CostWithoutFeatureCache(net *nn.Net, r job.Recipe) steptime.StageCost {
	forward, backward := float64(net.MACs()), float64(2*int64(net.MACs()-net.Cut(false).MACs))
	c := steptime.StageCost{PerTrainingExample: steptime.ExampleCost{UncacheableMACs: forward + backward}, PerEvaluationExample: steptime.ExampleCost{UncacheableMACs: forward}, OptimizerAndMessageMACsPerStep: messagingMACsPerStep}
	c.OptimizerAndMessageMACsPerStep += updateMACs(r, net.Layout())
	return c
}

// updateMACs returns the work of summing, checking and applying one gradient, in equivalent multiply-adds. A
// sketched layer costs the elements of its sketch, and the matrix products that replace the optimizer's update.
func updateMACs(r job.Recipe, layout []gradient.Tensor) float64 {
	form, withoutSketched := r.Form(layout), slices.Clone(layout)
	elements, firstParam := 0, 0
	for i, t := range layout {
		if index, isSketched := form.SketchAt(firstParam); isSketched {
			elements += form.Sketches[index].Len()
			withoutSketched[i].Frozen = true
		} else if !t.Frozen {
			elements += t.Len()
		}
		firstParam += t.Len()
	}
	sketchMACs, _ := optim.SketchCost(form)
	return muonUpdateMACs(optim.RuleFor(r), withoutSketched) + float64(updateMACsPerParameter*int64(elements)+matrixProductWeight*sketchMACs)
}
