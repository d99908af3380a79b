package gather

import (
	"context"
	"slices"
	"strings"

	"convoy/cluster/resolve"
	"convoy/inspect"
	"convoy/internal/notice"
	"convoy/job"
	"convoy/job/card"
	"convoy/models/outputs"
)

// run returns the recipe of weights that have been read. Weights with a config.json follow that instead.
func (g *initialWeights) run() (job.Recipe, bool) {
	r, ok := g.source.Recipe()
	return r, ok && g.config.Architecture == ""
}

// inherit gives a job the network and the input of the run that trained its weights, which have been read.
func (g *initialWeights) inherit(f *job.File) (err error) {
	if r, ok := g.run(); ok && f.FollowsRun(r) {
		_, err = f.Inherit(r)
	}
	return err
}

// inheritTraining gives a job on the task of that run its augmentation, balancing and frozen layers.
func (p *preparation) inheritTraining(context.Context) error {
	if p.weights == nil {
		return nil
	}
	r, ok := p.weights.run()
	if !ok {
		return nil
	}
	m, given := p.Set.Manifest, p.weights.source
	p.tell(p.File.InheritTraining(job.Update{
		SameTask:    !inspect.IsPublished(r) && given.KnowsTask(m),
		SameClasses: slices.Equal(given.Classes, m.NamesOfClasses()),
		Scripted:    m.Exact,
		Fits: func(f job.File) bool {
			_, _, err := resolve.Job(f, m)
			return err == nil
		},
	}))
	return nil
}

// followRun completes inherit once the number of classes is known: an inherited list of layers gets an
// output for each. A job that has not inherited is told which settings of the run it lacks.
func (c *cache) followRun(f *job.File, g *initialWeights, d job.Data) {
	r, ok := g.run()
	switch {
	case !ok, f.Weights.Loaded != job.Loaded{}:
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
