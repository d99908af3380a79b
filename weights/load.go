package weights

import (
	"math"
	"slices"

	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/notice"
	"convoy/internal/prepare/resolve"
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
	// Notices tell the user which weights were loaded and which were not, and what became of the defaults.
	// Pass their Cautions to the client.Submission.
	Notices notice.List
	Notes   []string // the texts of Notices
}

// Load completes a job file for its data set, and fits a source to its network. If s is nil,
// Load opens the path model.weights, if the file has one. A whitening layer that gets no weights
// gets the kernels of the training images. Load downloads nothing, so a job that starts from its model's
// published weights needs train.Prepare.
func Load(f job.File, set *data.Set, s *Source) (j Job, err error) {
	const ofProgram = "(given by a program)"
	switch {
	case f.HasDefaultWeights() && s == nil:
		return j, resolve.MissingPinnedWeights(f)
	case f.HasDefaultWeights():
		if err := f.Set("model.weights=" + ofProgram); err != nil {
			return j, err
		}
	case s == nil && f.Weights.From != "":
		if s, err = Open(f.Weights.From); err != nil {
			return j, f.Errorf("model.weights", "%w", err)
		}
	}
	r := resolve.NewResolution(f)
	if s != nil && f.Weights.From == "" {
		r.Facts.WeightsAt = ofProgram
	}
	return Complete(&r, set, s)
}

// ChangedWeights names the note that a job file has recorded other weights than those that were loaded.
const ChangedWeights = "changed_weights"

// Complete is Load for a job whose other facts are gathered already. s is nil if the job has no weights.
func Complete(r *resolve.Resolution, set *data.Set, s *Source) (Job, error) {
	l := loader{Resolution: *r, set: set, source: s, given: &optim.State{}}
	initial, err := l.complete()
	*r = l.Resolution
	j := Job{File: l.File, Recipe: l.Recipe, Initial: initial, Notices: l.Notices}
	j.Notes = j.Notices.Lines()
	return j, err
}

// complete resolves the job, and returns its initial values if it has some.
func (l *loader) complete() (*data.Blob, error) {
	f, recorded := l.File, l.File.Weights.Loaded
	if l.source == nil && f.Weights.Key != "" {
		return nil, f.Errorf("model.weights_key", "model.weights_key chooses a network in a file of weights, but the job has none: name the file in model.weights")
	}
	l.SetData(l.set.Manifest)
	l.Facts.Loaded = &job.Loaded{}
	if err := l.Resolve(); err != nil || f.Schedule.Start != (job.Start{}) {
		return nil, err
	}
	l.net, l.defaultsNotes = l.Net, l.DefaultsNotes()
	l.Notices = slices.Clone(l.defaultsNotes)
	l.Notices.Add(logitNotes(l.Recipe, l.set.Manifest.NamesOfClasses())...)
	if l.source == nil && len(l.File.Weights.Freeze) > 0 {
		l.Notices.Add(notice.Cautionf("frozen_random_layers", "model.freeze without model.weights: the frozen layers keep their random weights"))
	}
	if l.source == nil && !resolve.StartsWithWhitening(l.net) {
		return nil, nil
	}
	initial, err := l.load(recorded)
	if err == nil && recorded.For == l.Recipe.LoadedFor() && recorded.Digest != l.Recipe.Weights.Loaded.Digest {
		l.Notices.Add(notice.Notef(ChangedWeights, "the weights have changed since the job file was written: this job starts from the new ones"))
	}
	return initial, err
}

// Check returns those errors of Load that can be found without the data set, which can take
// minutes to read. It checks the main layers of a named model.
func (s *Source) Check(f job.File) error {
	r := f.Recipe(job.Data{})
	m, err := models.Of(r)
	if err != nil || len(f.Layers) > 0 || f.Weights.Loaded.Digest != "" {
		return nil // Load decides
	}
	t, ok := sketch(m)
	if !ok {
		return nil
	}
	t.partial, t.keepsStatistics = f.Weights.Partial, keepsStatistics(r)
	if err := s.check(); err != nil {
		return f.Errorf("model.weights", "%w", err)
	}
	c, err := s.choices(t, f.Weights.Key)
	if err == nil {
		_, err = c.choose()
	}
	return misfit(f, err)
}

// misfit gives an error of choosing weights its place in the job file. err may be nil.
func misfit(f job.File, err error) error {
	if err == nil {
		return nil
	}
	return f.Errorf("model.weights", "weights for model %s: %w", f.Model, err)
}

// loader gives a job the values that it starts from, and gathers the facts that they show.
type loader struct {
	resolve.Resolution
	Notices notice.List
	set     *data.Set
	source  *Source // nil if the job has no weights
	net     *nn.Net // as it was first built; later facts change no layer
	given   *optim.State

	defaultsNotes notice.List // those of Notices that later facts can outdate
}

// load returns the job's initial values. recorded is what its file said of them.
func (l *loader) load(recorded job.Loaded) (_ *data.Blob, err error) {
	if l.source != nil {
		if err := l.source.check(); err != nil {
			return nil, l.File.Errorf("model.weights", "%w", err)
		}
	}
	// The parameters, and a tensor in another order on its way to them.
	if err := host.Afford("loading the weights", l.source.bytes()+8*int64(l.net.NumParams()), ""); err != nil {
		return nil, l.File.Errorf("model.weights", "%w", err)
	}
	l.given.Params = make([]float32, l.net.NumParams())
	if l.source == nil {
		err = l.fill(nil)
	} else {
		err = l.take(recorded)
	}
	if err != nil {
		return nil, err
	}
	if err := l.adaptDefaults(); err != nil {
		return nil, err
	}
	initial, err := state.ToBlob(l.given)
	if err != nil {
		return nil, err
	}
	l.Facts.Loaded = &job.Loaded{Digest: l.given.Digest().String(), Manifest: initial.Manifest().Digest().String(), For: l.Recipe.LoadedFor()}
	return initial, l.Resolve()
}

// take loads one of the source's networks. If one has the recorded digest, that is the one: a
// run's job file gives the same job again, whatever a new job would take or refuse.
func (l *loader) take(recorded job.Loaded) error {
	classes := l.source.headFor(l.set.Manifest)
	if l.source.opposes(l.Recipe) {
		classes = head{renewed: true}
	}
	c, err := l.choices(classes)
	if err != nil {
		return misfit(l.File, err)
	}
	if recorded.Digest != "" && l.repeat(c, recorded.Digest) {
		return nil
	}
	if recorded.For == l.Recipe.LoadedFor() { // earlier releases took all of a classifier or none of it, and renewHead none
		for _, classes := range []head{{}, {renewed: true}} {
			if c, err := l.choices(classes); err == nil && l.repeat(c, recorded.Digest) {
				return nil
			}
		}
	}
	chosen, refusal := c.choose()
	if refusal != nil {
		return misfit(l.File, refusal)
	}
	l.report(c, chosen)
	return l.fill(chosen)
}

// report puts the notes about a mapping first.
func (l *loader) report(c *choices, p *mapping) { l.Notices = append(c.notes(p), l.Notices...) }

func (l *loader) choices(classes head) (*choices, error) {
	w := l.File.Weights
	return l.source.choices(recipient{
		net: l.net, layers: layersOf(l.net, l.given.Params), classes: classes, kind: l.Recipe.Data.Kind(),
		partial: w.Partial, keepsStatistics: keepsStatistics(l.Recipe),
	}, w.Key)
}

// repeat loads the choice whose values have a digest, and reports whether there is one.
func (l *loader) repeat(c *choices, digest string) bool {
	chosen, _ := c.choose() // nil if a new job would be refused
	for _, p := range append([]*mapping{chosen}, c.named...) {
		if other := *l; p != nil && len(p.taken) > 0 && p.usable() == nil && other.fill(p) == nil && l.given.Digest().String() == digest {
			other.report(c, p)
			*l = other
			return true
		}
	}
	return false
}

// keepsStatistics reports whether a job may normalise by running statistics while it trains.
func keepsStatistics(r job.Recipe) bool {
	return len(r.Weights.Freeze) > 0 ||
		slices.ContainsFunc(r.Stages, func(s job.Stage) bool { return s.Statistics == job.StatisticsGiven || len(s.Freeze) > 0 })
}

// fill sets the parameters that a mapping or the data set gives, and the input that suits the mapping.
// p may be nil.
func (l *loader) fill(p *mapping) error {
	params := l.given.Params
	state.MarkWeightsAbsent(params)
	if p != nil {
		notes, err := l.source.suit(&l.Resolution, p, l.set.Manifest.Channels)
		if err != nil {
			return err
		}
		l.Notices.Add(notes...)
		if err := p.apply(); err != nil {
			return misfit(l.File, err)
		}
		if err := l.standardiseHead(p); err != nil {
			return err
		}
	}
	absent := func(t nn.Tensor) bool { return math.IsNaN(float64(params[t.Offset])) }
	tensors := l.net.Tensors()
	if first := tensors[0]; resolve.StartsWithWhitening(l.net) && absent(first) {
		if err := whiten(params[:first.Len], first.Dims[2], l.net.Input(), l.Recipe, l.set); err != nil {
			return l.File.Errorf(l.File.ModelKey(), "%w", err)
		}
	}
	if i := slices.IndexFunc(tensors, func(t nn.Tensor) bool { return t.Frozen && len(t.Dims) > 1 && absent(t) }); p != nil && i >= 0 {
		l.Notices.Add(notice.Cautionf("frozen_random_layers", "%s is new and frozen, so it stays random", tensors[i].Name).Advise("name only layers with given weights in model.freeze"))
	}
	return nil
}
