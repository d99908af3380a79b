package state

import (
	"slices"

	"convoy/gradient"
	"convoy/job"
)

// GradientLayouts holds the layout (gradient.Form) of a job's gradients for each training
// stage. A stage's gradients omit the layers that the stage freezes.
type GradientLayouts struct {
	recipe         *job.Recipe
	layoutsByStage []*gradient.Form
}

// NewGradientLayouts returns the gradient layouts for the training stages of a job, given
// the tensors of its network. It panics if a stage does not fit the network.
func NewGradientLayouts(r job.Recipe, tensors []gradient.Tensor) *GradientLayouts {
	f := &GradientLayouts{recipe: &r}
	for _, s := range r.Stages {
		trained, err := s.Layout(tensors)
		if err != nil {
			// Unreachable for a valid job: models.ForRecipe rejects a training
			// stage that does not fit the network.
			panic("state: " + err.Error())
		}
		f.layoutsByStage = append(f.layoutsByStage, r.Form(trained))
	}
	if f.layoutsByStage == nil {
		f.layoutsByStage = []*gradient.Form{r.Form(tensors)}
	}
	return f
}

// ForStep returns the layout of the given step's gradient.
func (f *GradientLayouts) ForStep(step int) *gradient.Form {
	if len(f.layoutsByStage) == 1 {
		return f.layoutsByStage[0]
	}
	return f.layoutsByStage[f.recipe.StageAt(step).Index]
}

// ForStage returns the layout of the gradients in the given training stage.
func (f *GradientLayouts) ForStage(stage int) *gradient.Form { return f.layoutsByStage[stage] }

// Any reports whether the gradient layout of at least one training stage
// satisfies the predicate.
func (f *GradientLayouts) Any(predicate func(*gradient.Form) bool) bool {
	return slices.ContainsFunc(f.layoutsByStage, predicate)
}
