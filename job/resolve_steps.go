package job

import (
	"strings"

	"convoy/gradient"
	"convoy/internal/jobfacts"
	"convoy/internal/notice"
)

// The methods in this file let a program resolve a job step by step. Each applies the rules of one fact.
// Convoy's other packages do not call them, because the result would depend on their order.

// apply applies a part of a rule to the job, and returns the draft with its error and its notices.
func (f *File) apply(facts Facts, part func(*draft)) *draft {
	d := f.draft(facts)
	part(d)
	d.remember()
	*f = d.File
	return d
}

// ApplyDefaults adapts the settings to a data set, which Parse did not know yet. If
// the file gives no learning rate, ApplyDefaults chooses the optimizer, schedule and
// batch size with which the network learns this set. Values that the file gives
// stay. A file written by File.YAML gives all of them. ApplyDefaults also chooses
// the metric that compares epochs.
func (f *File) ApplyDefaults(d Data) {
	*f, _, _ = Resolve(*f, Facts{Data: &d}) // only the facts about weights and plans can cause errors
}

// Choose is Set for a default: it leaves a key alone whose origin takes precedence. A typed key
// still leaves the choice open if it is input.normalize: auto, or an empty input.fit.
func (f *File) Choose(from Origin, setting string) error {
	key, value, _ := strings.Cut(setting, "=")
	return f.apply(Facts{}, func(f *draft) { f.fail(f.chooseSetting(from, key, value)) }).err
}

// ResolvePretrained replaces Pretrained by the address of the model's pinned weights, as Parse
// does. An override of model.pretrained or model.weights replaces the other key of the file. If
// Pretrained stays, Check says why.
func (f *File) ResolvePretrained() {
	if f.Pretrained {
		f.apply(Facts{}, (*draft).choosePinnedWeights)
	}
}

// Adopt gives a job the model and the input that its weights were published with, such as
// "input.resize=224". Keys that the job sets keep their values. Adopt returns the settings that
// it took.
func (f *File) Adopt(model string, input []string) (taken []string, err error) {
	return f.takeModel(model, Facts{Published: &jobfacts.Published{Model: model, Input: input}}, (*draft).takePublished)
}

// Inherit is Adopt for weights that Convoy has trained with the recipe r. It leaves the
// normalisation to weights.Load, which knows the channels of the images.
func (f *File) Inherit(r Recipe) (taken []string, err error) {
	return f.takeModel(r.Model, Facts{Run: &r}, (*draft).takeRun)
}

func (f *File) takeModel(model string, facts Facts, take func(*draft)) (taken []string, err error) {
	if !f.NamesModel() {
		taken = []string{"model=" + model}
	}
	d := f.apply(facts, take)
	return append(taken, d.taken...), d.err
}

// AdoptConverted gives a job that names no model a converted network. Call Adopt afterwards.
func (f *File) AdoptConverted(n jobfacts.ModuleConfig) error {
	parsed := Default()
	if err := parsed.override("model.layers", string(n.Layers)); err != nil {
		return err
	}
	return f.apply(Facts{Module: &jobfacts.Module{ModuleConfig: n}, ModuleLayers: parsed.Layers}, (*draft).takeModule).err
}

// InheritTraining completes Inherit with the run's augmentation, balancing, frozen layers and positive class,
// where the job leaves them open. It returns the note on all that the job has kept and not kept.
func (f *File) InheritTraining(u Update) (note notice.Notice) {
	fits := u.Fits
	u.Fits = nil
	facts := Facts{Update: &u, Trainable: map[string]bool{}, Pending: jobfacts.NeedTrainable}
	if !updatesRun(f.draft(facts)) {
		return note
	}
	for {
		inheriting := *f
		d := inheriting.apply(facts, (*draft).inheritTraining)
		if d.needs == 0 {
			if told := d.notices[d.rule]; len(told) > 0 {
				note = told[0]
			}
			*f = inheriting
			return note
		}
		facts.Trainable[d.inheritedGroup] = fits(inheriting)
	}
}

// ShowWhole replaces a centre crop that the user has not chosen, if a crop would change the targets of d. It
// reports whether it did. The crop of an earlier run with such targets was the user's choice too.
func (f *File) ShowWhole(d Data) (changed bool) {
	f.apply(Facts{}, func(f *draft) { changed = f.removeCrop(d) })
	return changed
}

// QuickenStatistics gives the batch normalisations of an untrained, converted network at least PyTorch's
// default momentum, and reports whether that has changed any.
func (f *File) QuickenStatistics() (changed bool) {
	f.apply(Facts{}, func(f *draft) { changed = f.quickenStatistics() })
	return changed
}

// Learn lets note change the facts that the defaults of Muon and of an effort follow. It reports whether
// they have changed; call ApplyDefaults again then. It does not call note for other jobs.
func (f *File) Learn(note func(*jobfacts.Facts)) bool {
	if f.origin == nil || !f.hasEffort() && !f.hasMuonDefaults() {
		return false
	}
	before := f.learned()
	f.apply(Facts{}, func(f *draft) { note(&f.change().learned) })
	return f.learned() != before
}

// MeasureWith calls measure if the job's defaults depend on its weights, and reports whether it did.
// ApplyDefaults then follows the result.
func (f *File) MeasureWith(measure func() (jobfacts.ModuleMeasures, error)) (bool, error) {
	if !measuresModule(f.draft(Facts{})) {
		return false, nil
	}
	measures, err := measure()
	f.apply(Facts{Measures: &measures}, (*draft).takeMeasures)
	return true, err
}

// ProtectLastBatch sets share_last if a small last batch would harm batch normalisation. layout is
// that of the job's network. It changes only new jobs: not a file that gives share_last, that
// continues a run, that is a run's record or that was not parsed.
func (f *File) ProtectLastBatch(d Data, layout []gradient.Tensor) {
	f.apply(f.withLayout(d, layout), (*draft).shareLastBatch)
}

// SideEffectNotes returns notes on the values that typed keys have changed besides their own. f is
// resolved for d, and layout is that of its network.
func (f File) SideEffectNotes(d Data, layout []gradient.Tensor) notice.List {
	f, _, _ = Resolve(f, f.withLayout(d, layout)) // only the facts about weights and plans can cause errors
	return f.Explain(true)
}

// withLayout returns the facts about the job's data set and network.
func (f File) withLayout(d Data, layout []gradient.Tensor) Facts {
	network := BuiltNetwork{Size: f.learned()}
	if known := f.Facts().Network; known != nil {
		network = *known
	}
	network.Layout = layout
	return Facts{Data: &d, Network: &network}
}
