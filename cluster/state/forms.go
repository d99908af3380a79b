package state

import (
	"slices"

	"convoy/gradient"
	"convoy/job"
)

// Forms are the forms of a job's gradients: one for each stage, without the layers that it freezes.
type Forms struct {
	recipe *job.Recipe
	stages []*gradient.Form
}

// FormsOf returns the forms of a recipe whose stages fit the layout of its network.
func FormsOf(r job.Recipe, layout []gradient.Tensor) *Forms {
	f := &Forms{recipe: &r}
	for _, s := range r.Stages {
		trained, err := s.Layout(layout)
		if err != nil {
			panic("state: " + err.Error()) // models.ForRecipe refuses it
		}
		f.stages = append(f.stages, r.Form(trained))
	}
	if f.stages == nil {
		f.stages = []*gradient.Form{r.Form(layout)}
	}
	return f
}

// ForStep returns the form of step t's gradient.
func (f *Forms) ForStep(t int) *gradient.Form {
	if len(f.stages) == 1 {
		return f.stages[0]
	}
	return f.stages[f.recipe.StageAt(t).Index]
}

// ForStage returns the form of a stage's gradients.
func (f *Forms) ForStage(stage int) *gradient.Form { return f.stages[stage] }

// Any reports whether one of the forms has a property.
func (f *Forms) Any(has func(*gradient.Form) bool) bool { return slices.ContainsFunc(f.stages, has) }
