package source

import (
	"context"
	"slices"
	"strings"

	"convoy/internal/notice"
	"convoy/job"
	"convoy/job/card"
	"convoy/models/outputs"
)

// inherit gives a job without a model the network and the input of the run that trained its weights.
func (c *cache) inherit(ctx context.Context, f *job.File, g *initialWeights) error {
	if _, err := c.read(ctx, f, g); err != nil {
		return err
	}
	if r, ok := g.source.Recipe(); ok && r.Model != f.Model { // otherwise see preparation.complete
		return c.takeRun(f, r)
	}
	return nil
}

// inheritInput gives a job without a model the input of the run that trained its weights. It reports
// whether that has changed the input.
func (p *preparation) inheritInput() bool {
	if p.weights == nil || p.weights.source == nil || p.File.NamesModel() {
		return false
	}
	r, ok := p.weights.source.Recipe()
	own := p.File.Input
	return ok && p.takeRun(&p.File, r) == nil && p.File.Input != own
}

func (c *cache) takeRun(f *job.File, r job.Recipe) error {
	taken, err := f.Inherit(r)
	if err == nil {
		c.tell(notice.Detailf("inherited_settings", "as the weights were trained: %s", strings.Join(taken, ", ")))
	}
	return err
}

// followRun completes inherit once the number of classes is known: an inherited list of layers gets an
// output for each. A job that has not inherited is told which settings of the run it lacks.
func (c *cache) followRun(f *job.File, g *initialWeights, d job.Data) {
	r, ok := g.source.Recipe()
	switch {
	case !ok, g.config.Architecture != "", f.Weights.Loaded != job.Loaded{}:
	case f.Origin("model.layers") == job.OriginWeights:
		resizeHead(f, r.Data.Classes, d)
	default:
		other := *f
		taken, err := other.Inherit(r)
		taken = slices.DeleteFunc(taken, func(setting string) bool { return !strings.HasPrefix(setting, "input.") })
		if err == nil && other.Input != f.Input {
			c.tell(notice.Notef("other_input", "the job prepares images in another way than the training of the weights").
				Advise("to prepare them as in that training, add --set %s", strings.Join(taken, " --set ")))
		}
	}
}

// resizeHead changes the outputs of the last listed layer that has one for each class. One logit
// stays if the data has two classes.
func resizeHead(f *job.File, from int, d job.Data) {
	if _, hasLogit := outputs.LogitOf(f.Layers); hasLogit {
		if card.Binary(d.Kind(), d.Classes) {
			return
		}
		f.Layers, from = f.Layers[:len(f.Layers)-1], 1
	}
	f.Layers = slices.Clone(f.Layers)
	for i, l := range slices.Backward(f.Layers) {
		if l.Out == from {
			f.Layers[i].Out = d.Classes
			return
		}
	}
}
