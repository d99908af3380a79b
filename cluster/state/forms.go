package state

import (
	"slices"

	"convoy/gradient"
	"convoy/job"
)

// GradientForms holds the layout (gradient.Form) of a job's gradients for each training
// stage. A stage's gradients omit the layers that the stage freezes.
type GradientForms struct {
	recipe       *job.Recipe
	formsByStage []*gradient.Form
}

// NewGradientForms returns the gradient layouts for the training stages of a job, given
// the tensors of its network. It panics if a stage does not fit the network.
func NewGradientForms(r job.Recipe, layout []gradient.Tensor) *GradientForms {
	f := &GradientForms{recipe: &r}
	for _, s := range r.Stages {
		trained, err := s.Layout(layout)
		if err != nil {
			// Unreachable for a valid job: models.ForRecipe rejects a training
			// stage that does not fit the network.
			panic("state: " + err.Error())
		}
		f.formsByStage = append(f.formsByStage, r.Form(trained))
	}
	if f.formsByStage == nil {
		f.formsByStage = []*gradient.Form{r.Form(layout)}
	}
	return f
}

// ForStep returns the layout of the given step's gradient.
func (f *GradientForms) ForStep(step int) *gradient.Form {
	if len(f.formsByStage) == 1 {
		return f.formsByStage[0]
	}
	return f.formsByStage[f.recipe.StageAt(step).Index]
}

// ForStage returns the layout of the gradients in the given training stage.
func (f *GradientForms) ForStage(stage int) *gradient.Form { return f.formsByStage[stage] }

// Any reports whether the gradient layout of at least one training stage
// satisfies the predicate.
func (f *GradientForms) Any(has func(*gradient.Form) bool) bool {
	return slices.ContainsFunc(f.formsByStage, has)
}
