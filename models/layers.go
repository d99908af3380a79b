package models

import (
	"convoy/job"
	"convoy/nn"
)

// baseModelForRecipe returns the built-in model that a job's recipe names or,
// if the recipe lists its own layers, a model made of those layers. A model of
// listed layers ignores the requested number of classes: its last layer
// determines the number of outputs.
func baseModelForRecipe(r job.Recipe) (Model, error) {
	if len(r.Layers) == 0 {
		return Lookup(r.Model)
	}
	network, err := r.Network()
	return Model{
		Name:   job.Listed,
		Doc:    "the layers that the job file lists",
		Layers: func(int) nn.Chain { return network },
	}, err
}
