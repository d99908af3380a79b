package source

import (
	"context"
	"slices"
	"strings"

	"convoy/job"
)

// inherit gives a job without a model the network and the input of the run that trained its weights.
func (c *cache) inherit(ctx context.Context, f *job.File, g *given) error {
	if _, err := c.read(ctx, f, g); err != nil {
		return err
	}
	if r, ok := g.source.Recipe(); ok && r.Model != f.Model { // otherwise see jobOrHeir
		return c.takeRun(f, r)
	}
	return nil
}

// jobOrHeir is job. A job with the default model and a run of that model is complete as it is, and
// its digest must not change. It inherits the run's input only if it fails with its own.
func (c *cache) jobOrHeir(ctx context.Context, f job.File, g *given) (Job, error) {
	j, err := c.job(ctx, f, g)
	if err == nil || ctx.Err() != nil || g == nil || g.source == nil || f.NamesModel() {
		return j, err
	}
	r, ok := g.source.Recipe()
	if own := f.Input; !ok || c.takeRun(&f, r) != nil || f.Input == own {
		return j, err
	}
	return c.job(ctx, f, g)
}

func (c *cache) takeRun(f *job.File, r job.Recipe) error {
	taken, err := f.Inherit(r)
	if err == nil {
		c.notes("as the weights were trained: " + strings.Join(taken, ", "))
	}
	return err
}

// followRun completes inherit once the number of classes is known: an inherited list of layers gets an
// output for each. A job that has not inherited is told which settings of the run it lacks.
func (c *cache) followRun(f *job.File, g *given, classes int) {
	r, ok := g.source.Recipe()
	switch {
	case !ok, g.config.Architecture != "", f.Weights.Loaded != job.Loaded{}:
	case f.Origin("model.layers") == job.OriginWeights:
		f.Layers = slices.Clone(f.Layers)
		for i, l := range slices.Backward(f.Layers) {
			if l.Out == r.Data.Classes {
				f.Layers[i].Out = classes
				break
			}
		}
	default:
		other := *f
		taken, err := other.Inherit(r)
		taken = slices.DeleteFunc(taken, func(setting string) bool { return !strings.HasPrefix(setting, "input.") })
		if err == nil && other.Input != f.Input {
			c.notes("to prepare images as in the training of the weights, add --set " + strings.Join(taken, " --set "))
		}
	}
}
