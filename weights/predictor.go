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

// predictorOf returns an error if that many copies of the weights do not fit into memory.
func predictorOf(t *inspect.Trained, copies int) (p predictor, err error) {
	if err := t.Afford("converting the weights", int64(4*copies*len(t.Params)), ""); err != nil {
		return p, err
	}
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
