package job

import (
	"cmp"
	"slices"
	"strings"

	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/transform"
)

// This file has what a job keeps of the training of the run that its weights come from. An earlier rule has
// taken the run's input, because that decides how images are read, and the network needs it for any task.
// The rest suits only the run's task, so it waits for the data set.

// FollowsRun reports whether the job inherits settings from the recipe r of its weights. A job with another
// model keeps its own settings, and so does a record, which names all of them.
func (f File) FollowsRun(r Recipe) bool {
	return !f.NamesModel() || f.Model == r.Model && f.origin != nil && !f.isRecord() && f.Weights.Loaded == Loaded{}
}

// Update describes the data set of a job that has inherited from a run.
type Update struct {
	SameTask    bool // most of its classes or targets are the run's
	SameClasses bool // all are, in the same order
	Scripted    bool // a PyTorch script has prepared the images, and so has decided on their augmentation
}

// A bundle has keys that are inherited together or not at all.
type bundle struct {
	keys    []*key
	decided bool // the job has its own settings in their place
	byIndex bool // they have a value for each class
	evenOff bool // the defaults would switch them on, so they are also inherited if the run had none
}

// bundles returns the keys that an update inherits besides the input. was has the run's values.
func (f *draft) bundles(was *File, u Update) (all []bundle) {
	of := func(paths ...string) []*key { return lists.Map(paths, lookup) }
	// The job gives a key, or a program has set its field.
	own := func(k *key) bool { return f.Gives(k.path) || k.used(&f.File) && f.chosen(k.path) == "" }

	for _, k := range keysUnder("augment.") {
		harms := f.chosen(k.path) == OriginAuto || k.path == "augment.flip" && f.facts.MirroredClasses.Found()
		all = append(all, bundle{keys: []*key{k}, decided: own(k) || harms || f.statesAugmentation() || f.hasEffort() || u.Scripted})
	}

	// A key that repeats the run's value keeps the run's other settings too.
	differs := func(k *key) bool { return own(k) && k.written(&f.File) != k.written(was) }

	// One way of balancing replaces another, since two would overcorrect.
	ownBalance := slices.ContainsFunc(append(of("class_weights", "sampling", "class_shares"), keysUnder("criterion.")...), differs)
	all = append(all, bundle{keys: of("class_weights"), decided: ownBalance || own(lookup("class_weights"))})
	all = append(all, bundle{keys: of("focal_gamma"), decided: ownBalance || own(lookup("focal_gamma"))})
	if samplesClasses(was.Sampling) {
		all = append(all, bundle{keys: of("sampling", "class_shares"), decided: ownBalance, byIndex: len(was.ClassShares) > 0})
	}
	if c := was.Criterion; len(c.Weight)+len(c.PosWeight)+len(c.FocalAlpha) > 0 {
		all = append(all, bundle{keys: keysUnder("criterion."), decided: ownBalance, byIndex: true})
	}

	frozen := of("model.freeze", "model.update_statistics")
	m, _ := family(f.Model)
	return append(all, bundle{keys: frozen, decided: slices.ContainsFunc(frozen, differs) || f.harms(jobfacts.Tuning) || m.Probe && f.hasEffort(), evenOff: m.Probe},
		bundle{keys: of("positive"), decided: own(lookup("positive"))})
}

func updatesRun(f *draft) bool {
	return f.facts.Update != nil && f.origin != nil && f.origin.inherited != nil
}

// inheritTraining takes the run's augmentation, balancing, frozen layers and positive class, where the job
// leaves them open. It tells of all that the job has kept and not kept.
func (f *draft) inheritTraining() {
	if !f.trainable("") { // the job's error is not about the run's settings
		return
	}
	r, u := *f.origin.inherited, *f.facts.Update
	was := FileOf(r)
	if n := len(r.Stages); n > 0 {
		was.Weights.Freeze = slices.Concat(was.Weights.Freeze, r.Stages[n-1].Freeze)
	}
	var kept, unfit []*key
	for _, b := range f.bundles(&was, u) {
		without, used := f.File, lists.Where(b.keys, func(k *key) bool { return k.used(&was) })
		if b.decided || len(used) == 0 && !b.evenOff {
			continue
		}
		for _, k := range b.keys {
			f.take(OriginRun, k, &was)
		}
		suitsTask := u.SameTask && (u.SameClasses || !b.byIndex)
		switch {
		case suitsTask && f.trainable(b.keys[0].path):
			kept = append(kept, used...)
		case f.needs != 0:
			return
		default:
			f.File, unfit = without, append(unfit, used...)
		}
	}
	f.tell(f.updateNote(r, kept, lists.Map(unfit, func(k *key) string { return k.setting(&was) }), u))
}

// trainable reports whether the job can be trained as it stands, with the group of settings that it has just
// inherited. If the answer is still pending, the resolver stops and asks for it.
func (f *draft) trainable(group string) bool {
	answer, known := f.facts.Trainable[group]
	if !known && f.waitsFor(jobfacts.NeedTrainable) {
		f.inheritedGroup = group
	}
	return answer
}

// take gives a key the value that it has in another file, unless its own takes precedence.
func (f *draft) take(from Origin, k *key, other *File) {
	if !f.claim(from, k.path) {
		return
	}
	if k.isIn("augment") { // so that no default adds to the run's augmentation
		f.claim(from, "augment")
	}
	k.copy(&f.File, other)
}

// setting describes the value of a key in a few words.
func (k *key) setting(f *File) string {
	const longest = 40
	if value := k.written(f); len(value) <= longest && !strings.Contains(value, "\n") {
		return k.path + "=" + value
	}
	return k.path
}

func (f File) updateNote(r Recipe, kept []*key, unfit []string, u Update) notice.Notice {
	taken := lists.Where(r.geometry(), func(setting string) bool {
		path, _, _ := strings.Cut(setting, "=")
		return f.Origin(path) == OriginWeights && lookup(path).setting(&f) == setting
	})
	taken = append(taken, lists.Map(kept, func(k *key) string { return k.setting(&f) })...)
	var parts []string
	if len(taken) > 0 {
		parts = append(parts, "as the weights were trained: "+strings.Join(taken, ", "))
	}
	if len(unfit) > 0 {
		why := cmp.Or(text.If(u.SameTask, "do not suit this job"), "were for another task")
		parts = append(parts, "the earlier run's settings that "+why+" are not kept: "+strings.Join(unfit, ", "))
	}
	note := notice.Notef("inherited_settings", "%s", strings.Join(parts, "; "))
	if len(kept) == 0 {
		return note
	}
	k, off := kept[0], "none"
	if plain := spelledOut(); k.get != nil && k.path != transform.Key {
		off = textOf(k.get(&plain))
	}
	note.Text += "."
	return note.Advise("Your flags replace these, as in `--set %s=%s`.", k.path, off)
}

func updatesThreshold(f *draft) bool { return f.facts.EarlierDecision != nil }

// inheritDecision takes the earlier model's positive class and the aim of its threshold, where the job leaves
// them open.
func (f *draft) inheritDecision() {
	earlier := f.facts.EarlierDecision
	choose(f, OriginRun, "positive", &f.Positive, earlier.Positive)
	switch {
	case earlier.Sensitivity != 0:
		choose(f, OriginRun, "decision.sensitivity", &f.Decision.Sensitivity, earlier.Sensitivity)
	case earlier.Threshold != 0:
		choose(f, OriginRun, "decision.probability", &f.Decision.Threshold, earlier.Threshold)
	}
}
