package weights

import (
	"convoy/internal/inspect"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// predictor is a trained network without its auxiliary classifiers. Its layers are numbered as
// if it never had them.
type predictor struct {
	model  models.Model
	net    *nn.Net
	params []float32
}

func predictorOf(t *inspect.Trained) (p predictor, err error) {
	r := t.Recipe
	r.Auxiliary, r.Weights = false, job.Weights{}
	if p.model, err = models.Of(r); err != nil {
		return p, err
	}
	if p.net, err = models.ForRecipe(r); err != nil {
		return p, err
	}
	p.params = make([]float32, 0, p.net.NumParams())
	for _, l := range layersOf(t.Net, t.Params) {
		for _, a := range l.tensors {
			if !l.auxiliary {
				p.params = append(p.params, a.values...)
			}
		}
	}
	return p, nil
}
