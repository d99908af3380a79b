package weights

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/inspect"
	"convoy/internal/jobs/resolve"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// Job is a job with its weights, ready for a client.Submission.
type Job struct {
	File    job.File // complete, with the digest of the weights
	Recipe  job.Recipe
	Initial *data.Blob // the weights; nil if the job has none
	// Deprecated: use Initial.
	Start *data.Set
	Notes []string // for the user: what was taken and what was not
}

// Load completes a job file for its data set, and fits a source to its network. If s is nil,
// Load opens the path model.weights, if the file has one. A whitening layer that gets no weights
// gets the kernels of the training images.
func Load(f job.File, set *data.Set, s *Source) (j Job, err error) {
	if s == nil && f.Weights.From != "" {
		if s, err = Open(f.Weights.From); err != nil {
			return j, f.Errorf("model.weights", "%w", err)
		}
	}
	before := f.Weights.Loaded
	f.Weights.Loaded = job.Loaded{}
	if s != nil {
		f.Weights.From = cmp.Or(f.Weights.From, "(given by a program)")
		f.ApplyDefaults(set.Manifest.ForRecipe()) // given weights have other defaults
		if j.Notes, err = s.suit(&f, set.Manifest.Channels); err != nil {
			return j, f.Errorf("model.weights", "%w", err)
		}
	}
	if j.File, j.Recipe, err = resolve.Job(f, set.Manifest); err != nil || f.Schedule.Start != (job.Start{}) {
		return j, err
	}
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		return j, err
	}
	if s == nil && len(f.Weights.Freeze) > 0 {
		j.Notes = append(j.Notes, "model.freeze without model.weights: the frozen layers keep their random weights")
	}
	if s == nil && !resolve.Whitens(net) {
		return j, nil
	}
	// The parameters, and a tensor in another order on its way to them.
	if err := host.Afford("loading the weights", s.bytes()+8*int64(net.NumParams()), ""); err != nil {
		return j, f.Errorf("model.weights", "%w", err)
	}
	given := &optim.State{Params: slices.Repeat([]float32{state.Absent}, net.NumParams())}
	if err := j.fill(net, given.Params, set, s); err != nil {
		return j, err
	}
	if j.Initial, err = state.ToBlob(given); err != nil {
		return j, err
	}
	j.Start = j.Initial.AsSet()
	loaded := job.Loaded{Digest: given.Digest().String(), Manifest: j.Initial.Manifest().Digest().String(), For: j.Recipe.LoadedFor()}
	if before.For == loaded.For && before.Digest != loaded.Digest {
		j.Notes = append(j.Notes, "the weights have changed since the job file was written: this job starts from the new ones")
	}
	j.File.Weights.Loaded, j.Recipe.Weights.Loaded = loaded, loaded
	return j, nil
}

// fill sets the parameters that the source or the data set gives.
func (j *Job) fill(net *nn.Net, params []float32, set *data.Set, s *Source) error {
	absent := func(t nn.Tensor) bool { return math.IsNaN(float64(params[t.Offset])) }
	if s != nil {
		notes, err := s.fit(net, params, inspect.ClassNamesOf(set.Manifest))
		if err != nil {
			return j.File.Errorf("model.weights", "weights for model %s: %w", j.Recipe.Model, err)
		}
		j.Notes = append(notes, j.Notes...)
	}
	tensors := net.Tensors()
	if first := tensors[0]; resolve.Whitens(net) && absent(first) {
		if err := whiten(params[:first.Len], first.Dims[2], net.Input(), j.Recipe, set); err != nil {
			return j.File.Errorf(j.File.ModelKey(), "%w", err)
		}
	}
	if i := slices.IndexFunc(tensors, func(t nn.Tensor) bool { return t.Frozen && len(t.Dims) > 1 && absent(t) }); s != nil && i >= 0 {
		j.Notes = append(j.Notes, tensors[i].Name+" is new and frozen, so it stays random: name only layers with given weights in model.freeze")
	}
	return nil
}

// suit checks the source, and gives a job the normalisation that the weights were trained
// with, unless the job names one.
func (s *Source) suit(f *job.File, channels int) (notes []string, err error) {
	if err := s.check(); err != nil {
		return nil, err
	}
	if s.changed {
		notes = append(notes, "the checkpoint is not as this release writes it: it was edited, is damaged or is of another release; its weights are taken as they are")
	}
	in, why := s.input, "as in the training of the weights"
	switch {
	case in.Normalize != "":
	case s.ofImageNet():
		in.Normalize, why = job.NormalizeImageNet, "because the weights seem to be trained on ImageNet"
	default:
		in.Normalize, why = job.NormalizeUnit, "because the weights do not say how they were trained: set it if that was another"
	}
	if in.Normalize == job.NormalizeImageNet && channels != 1 && channels != 3 {
		in.Normalize, why = job.NormalizeSet, "because ImageNet has other channels"
	}
	if own := f.Input.Normalize; own != job.NormalizeAuto {
		if was := s.input.Normalize; was != "" && was != own {
			notes = append(notes, fmt.Sprintf("input.normalize is %s, but the weights were trained with %s", own, was))
		}
		return notes, nil
	}
	f.Input.Low, f.Input.High = in.Low, in.High
	return append(notes, fmt.Sprintf("input.normalize is %s, %s", in.Normalize, why)), f.Set("input.normalize=" + in.Normalize)
}

// ofImageNet reports whether the weights take colour images, and have a fully connected layer
// for ImageNet's 1000 classes or none at all.
func (s *Source) ofImageNet() bool {
	layers := layersIn(s.Weights)
	linear := ofRank(layers, 2)
	return slices.ContainsFunc(ofRank(layers, 4), func(l *layer) bool { return l.dims()[1] == 3 }) &&
		(len(linear) == 0 || slices.ContainsFunc(linear, func(l *layer) bool { return l.dims()[0] == 1000 }))
}
