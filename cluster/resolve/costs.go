package resolve

import (
	"convoy/cluster/steptime"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// These are rough equivalents in multiply-adds. They matter only until a stage's steps are measured.
const (
	parameterMACs = 600 // to sum, check and apply the gradient of one parameter
	stepMACs      = 2e7 // for the messages of a step
)

// Costs returns the work of each of a recipe's stages, for pace.New. It returns nil if all layers
// train all the time without a teacher, or if this release cannot build the network.
func Costs(r job.Recipe) (costs []steptime.Cost) {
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
	for _, s := range steptime.Stages(r) {
		net, err := models.ForStage(whole, s.Stage)
		if err != nil {
			return nil
		}
		c := uncached(net, r)
		for i, f := range features {
			pass := &c.Training
			if f.Evaluation {
				pass = &c.Evaluation
			}
			repeats := f.Evaluation || models.Repeats(s.Augmentation(r.Augment))
			if !repeats || s.Index < f.First || f.Last < s.Index || f.Cut != models.CutOf(net, f.Evaluation) {
				continue
			}
			saved := float64(f.Cut.MACs)
			if f.Shared && !extracted[i] {
				c.Extraction, extracted[i] = c.Extraction+float64(saved*float64(f.Examples*f.Versions)), true
			}
			if !f.Final {
				*pass = steptime.Pass{Always: pass.Always - saved, Frozen: saved, Since: f.First, Shared: f.Shared}
			}
		}
		costs = append(costs, c)
	}
	costs[0].Teacher = float64(r.Data.Train) * float64(models.TeacherAnswers(r).Cut.MACs)
	return costs
}

// uncached returns the cost of a network without the feature cache. The backward pass ends at the first
// layer that trains.
func uncached(net *nn.Net, r job.Recipe) steptime.Cost {
	forward, backward := float64(net.MACs()), float64(2*int64(net.MACs()-net.Cut(false).MACs))
	c := steptime.Cost{Training: steptime.Pass{Always: forward + backward}, Evaluation: steptime.Pass{Always: forward}, Update: stepMACs}
	c.Update += matrixMACs(optim.RuleFor(r), net.Layout())
	for _, t := range net.Layout() {
		if !t.Frozen {
			c.Update += float64(parameterMACs * int64(t.Len()))
		}
	}
	return c
}
