package resolve

import (
	"convoy/job"
	"convoy/job/card"
	"convoy/models"
	"convoy/models/outputs"
)

// withLogit gives a list of layers that ends in one value the scores of two classes. The value is the
// logit of the positive class, or else of the second. r must be checked.
func withLogit(r job.Recipe, classes []string) []job.Layer {
	if len(r.Layers) == 0 || !card.Binary(r.Data.Kind(), r.Data.Classes) {
		return r.Layers
	}
	r.Data.Classes, r.Stages = 1, nil
	if _, err := models.ForRecipe(r); err != nil { // it has more outputs, or an error that the caller will find
		return r.Layers
	}
	if r.Positive == classes[0] {
		return outputs.WithLogit(r.Layers, 0)
	}
	return outputs.WithLogit(r.Layers, 1)
}
