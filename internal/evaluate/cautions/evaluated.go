package cautions

import (
	"cmp"
	"encoding/json"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/data/setfacts"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/job"
)

// Evaluated says what a network was trained on, and what one evaluation has scored. Every command that
// prints a metric fills one in, and passes it to For.
type Evaluated struct {
	Scores   *api.Scores
	Examples int                    // that were scored
	Split    string                 // TestSplit, ValidationSplit or PooledSplit; else a word for people, or ""
	Recipe   job.Recipe             // of the network's training; it decides the remedies
	Name     func(class int) string // "" if a class has only its number
	Positive *int                   // the index of the positive class, if one of two classes is named as that

	// Job has trained the network, whose state is that after Step. It is nil if that job is not known.
	Job  *api.JobStatus
	Step uint64

	Set Facts // of the scored set
	// Foreign means that the scored set is not the network's own. The leaks among its splits then do not count.
	Foreign   bool
	Published bool   // the network has published weights
	Unlike    string // how the scored files differ from the training files; see scoring.Network.Unlike
	Unknown   scoring.UnknownClasses
	Overlap   Overlap
	Pooled    *api.CrossValidation // for PooledSplit

	// Rates, if not nil, come from the answer for each example. Their intervals are narrower than those that follow
	// from the sizes of the Groups alone.
	Rates *BinaryRates

	Groups     *api.Groups // of the scored examples; nil if those are independent, and for PooledSplit
	LostGroups bool        // they are in groups, but those are not known
	Relabelled int         // scored examples whose labels corrections have changed

	showsInterval bool // the result has the accuracy's interval, so no caution needs to give it
}

// These are the splits that a job holds out from its training.
const (
	TestSplit       = "test"
	ValidationSplit = "validation"
	PooledSplit     = "pooled" // the held-out predictions of all folds
)

// Facts are what was found when a data set's files were read.
type Facts struct {
	Counts   *api.Copies // may be nil
	Warnings notice.List // the cautions about the inputs

	jobFile string // says how to read the files; "" unless the facts are a job's
	// groupRemedy has the flags that keep groups together, for a command that takes them. It may be "".
	groupRemedy string
}

// FactsOfJob returns those that the job has stored. s may be nil.
func FactsOfJob(s *api.JobStatus) Facts {
	return Facts{Counts: s.GetCopies(), Warnings: setfacts.CautionsOf(s), jobFile: s.GetJobFile()}
}

// FactsOfSet returns those of an open set.
func FactsOfSet(set *core.Set) Facts {
	return Facts{Counts: setfacts.Of(set), Warnings: core.CautionsOf(set.Warnings)}
}

// factsOfOwnSet returns the facts of a job's set, which has been opened again. Only the job has counted all
// leaks, but the folder may have gained images that are not examples. s may be nil.
func factsOfOwnSet(s *api.JobStatus, set *core.Set) Facts {
	stored, opened := FactsOfJob(s), *set
	opened.LeftOut = core.StillLeftOut(set.LeftOut, stored.Source())
	now := FactsOfSet(&opened)
	if s == nil {
		return now
	}
	found := lists.Map(now.Warnings, func(n notice.Notice) string { return n.Name })
	stored.Warnings = append(now.Warnings, stored.Warnings.Without(found...)...)
	counts := cmp.Or(proto.CloneOf(stored.Counts), &api.Copies{})
	if fromFiles := set.LabelsFrom != ""; fromFiles {
		counts.LeftOut = nil
	}
	for _, l := range now.Counts.LeftOut {
		counts.LeftOut = append(slices.DeleteFunc(counts.LeftOut, func(then *api.LeftOut) bool { return then.Reason == l.Reason }), l)
	}
	if counts.Folds == nil && now.Counts.Folds.GetGrouped() > 0 { // earlier releases have not counted that
		counts.Folds = now.Counts.Folds
	}
	stored.Counts = counts
	return stored
}

// Overlap says how the scored examples depend on the training, unless they are a split that the job held out.
type Overlap struct {
	Trained  int         // scored examples that have trained the network
	Rest     *api.Scores // of the other scored examples; nil if there are none
	Untraced bool        // further examples may have trained it
	Grouped  int         // other scored examples whose named group has trained it
	Doubts   notice.List // see core.GroupDoubts
}

// inJob returns all that a job, which may be nil, has stored about one of its splits.
func inJob(s *api.JobStatus, split string) Evaluated {
	e := Evaluated{Job: s, Step: s.GetStep(), Split: split, Set: FactsOfJob(s)}
	e.Groups, e.Relabelled = e.holdout().GetGroups(), int(e.holdout().GetRelabelled())
	if split == PooledSplit {
		e.Pooled, e.Relabelled = s.GetCrossValidation(), int(s.GetCopies().GetFolds().GetRelabelled())
	}
	return e
}

// holdout returns nil unless the scored examples are the validation or test split of the network's own set.
func (e Evaluated) holdout() *api.Holdout {
	if e.Foreign {
		return nil
	}
	return map[string]*api.Holdout{TestSplit: e.Set.Counts.GetTestSplit(), ValidationSplit: e.Set.Counts.GetValidationSplit()}[e.Split]
}

// EvaluatedIn describes an evaluation of a job's checkpoint t on a split of that job. s may be nil.
func EvaluatedIn(s *api.JobStatus, t *scoring.Network, scored scoring.Evaluation, split string) Evaluated {
	e, names := inJob(s, split), t.ClassNames()
	e.Scores, e.Examples, e.Unknown, e.Positive = scored.Figures(), scored.Examples, scored.Unknown, t.Positive()
	e.Step, e.Recipe, e.Published, e.Name = uint64(t.Step), t.Recipe, t.IsPublished(), func(class int) string { return names[class] }
	return e
}

// On returns e with what an open set says: the job's own set as it is today, or another one. The caller adds the
// Overlap, and the groups that it finds.
func (e Evaluated) On(t *scoring.Network, set *core.Set, splits ...string) Evaluated {
	e.Unlike, e.Foreign, e.Relabelled = t.Unlike(set), !t.TrainedOn(set.Manifest), core.Relabelled(set, splits...)
	if e.Foreign {
		e.Set, e.Groups = FactsOfSet(set), nil
	} else {
		e.Set = factsOfOwnSet(e.Job, set)
	}
	return e
}

// For returns all cautions of an evaluation: about the training, the answers, what the figures cover,
// leakage, the inputs, and model selection. The gravest come first.
func For(e Evaluated) []Caution {
	return append(e.cautions(), chosenByTest(e.chosen()...)...)
}

// cautions lacks the caution about model selection, which jobs that are shown together share.
func (e Evaluated) cautions() []Caution {
	if e.Scores == nil || e.Examples == 0 {
		return nil
	}
	if e.repeatsTraining() { // neither leaks nor the sample's size and classes make such figures any worse
		return GravestFirst(slices.Concat([]Caution{e.testedOnTraining()}, e.harms(), e.critic().answers(e), e.leftOutImages(), e.partlyRead(), Warned(e.Set.Warnings)))
	}
	return GravestFirst(slices.Concat(e.harms(), e.critic().answers(e), e.critic().fewExamples(e), e.correctedLabels(), e.unknownClasses(),
		e.untestedClasses(), e.leftOutImages(), e.partlyRead(), e.otherValues(), e.leaks(), Warned(e.Set.Warnings)))
}

// evaluationsOf returns the evaluations with which a job has ended: that of its folds, and that of its
// test split or else its validation split.
func evaluationsOf(s *api.JobStatus) (all []Evaluated) {
	var r job.Recipe
	if !s.GetPhase().Ended() || json.Unmarshal([]byte(s.Recipe), &r) != nil || r.Simulated() > 0 {
		return nil
	}
	positive, names := positiveOf(s)
	name := func(class int) string {
		if positive != nil && class < len(names) {
			return names[class]
		}
		return s.ClassNames[uint32(class)]
	}
	add := func(scores *api.Scores, split string, examples int) {
		e := inJob(s, split)
		e.Scores, e.Examples, e.Recipe, e.Name = scores, examples, r, name
		e.Positive, e.showsInterval = positive, split == PooledSplit
		all = append(all, e)
	}
	if s.CrossValidation != nil {
		add(s.Pooled(), PooledSplit, int(s.CrossValidation.Examples))
	}
	switch {
	case s.HasTest:
		add(s.Test(), TestSplit, r.Data.Test)
	case s.Validation != nil:
		add(s.Validation, ValidationSplit, r.Data.Val)
	}
	return all
}

// ofJob returns the cautions of one job, which may be nil.
func ofJob(s *api.JobStatus) (all []Caution) {
	for _, e := range evaluationsOf(s) {
		found := e.cautions()
		// What holds for the whole set is said once, at the end.
		all = slices.DeleteFunc(all, func(c Caution) bool {
			return slices.ContainsFunc(found, func(later Caution) bool { return later.Text == c.Text })
		})
		all = append(all, found...)
	}
	if all == nil {
		return Warned(setfacts.CautionsOf(s))
	}
	return all
}

// FinalEvaluation returns the evaluation of a split with which a job has ended, or nil. The validation split has one
// only in a job without a test.
func FinalEvaluation(s *api.JobStatus, split string) *Evaluated {
	for _, e := range evaluationsOf(s) {
		if e.Split == split {
			return &e
		}
	}
	return nil
}
