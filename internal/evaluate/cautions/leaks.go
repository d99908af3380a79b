package cautions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// These kinds of cautions, and Copies, say that evaluated examples depend on the training.
const (
	NearCopies    = "near_copies"           // they are near-duplicates of training examples
	SharedGroups  = "shared_groups"         // they are in one group with training examples
	TrainedBefore = "trained_before"        // they have trained the weights
	MaybeTrained  = core.NoticeMaybeTrained // it is not known whether they have
	TaughtBefore  = "teacher_trained"       // they have trained the teacher, or may have

	// LeaksLeftOut says that the figures leave out such images of the set's own splits.
	LeaksLeftOut = core.NoticeLeaksLeftOut

	TestedOnTraining = "tested_on_training" // the job held nothing out, so they are training examples
)

// SeenLeftOut is the kind of caution which says that the test figures leave out images that have trained the initial
// weights or a teacher.
const SeenLeftOut = "seen_left_out"

// IsLeak reports whether c is about data leakage.
func (c Caution) IsLeak() bool {
	return slices.Contains([]string{Copies, NearCopies, SharedGroups, TrainedBefore, MaybeTrained, TaughtBefore, TestedOnTraining}, c.Kind)
}

// repeatsTraining reports whether the scored examples are the test split of a job that held nothing out.
func (e Evaluated) repeatsTraining() bool {
	return e.Recipe.Data.TrainAll && !e.Foreign && e.Split == TestSplit
}

// testedOnTraining returns the caution for such a split.
func (e Evaluated) testedOnTraining() Caution {
	return Caution{TestCopies: e.Examples}.saying(notice.Cautionf(TestedOnTraining,
		"All %d examples were trained on, and none was held out. The test figures are measured on %d of these training images, and say nothing about new ones.",
		e.Recipe.Data.Labelled(), e.Examples).Advise(evaluateNewImages))
}

// leaks returns the cautions about scored examples that depend on the training.
func (e Evaluated) leaks() []Caution {
	all := e.overlap()
	switch {
	case e.Foreign:
	case e.Split == PooledSplit:
		return append(all, e.recordedLeaks(e.foldLeaks())...)
	case e.Split == TestSplit, e.Split == ValidationSplit, e.Overlap.Rest != nil:
		return slices.Concat(all, e.leaksLeftOut(), e.recordedLeaks(e.splitLeaks()))
	}
	return all
}

// leaksLeftOut cautions if the figures leave out at least 1 % of one of the set's own splits. The account has
// smaller numbers too.
func (e Evaluated) leaksLeftOut() []Caution {
	leaked := func(reason string) uint32 {
		return lists.Find(e.Set.Counts.GetAccount().GetLeftOut(), func(l *api.LeftOut) bool { return l.Reason == reason }).GetImages()
	}
	d, val, test := e.Recipe.Data, leaked(core.LeakedValidation), leaked(core.LeakedTest)
	if d.ValShare > 0 { // no image of the set's own validation split was left, so another was drawn
		d.Val = 0
	}
	if d.Test == 0 { // a caution about the inputs says why
		test = 0
	}
	parts := slices.Concat(affected(test, d.Test+int(test), "test images"), affected(val, d.Val+int(val), "validation images"))
	if parts == nil {
		return nil
	}
	return []Caution{Caution{ValidationCopies: int(val), TestCopies: int(test)}.saying(notice.Cautionf(LeaksLeftOut,
		"The figures leave out %s, which are copies of training images or share a group with them, such as a patient.", strings.Join(parts, " and ")).
		Advise("List them with %s.", e.Set.checkCommand()))}
}

// overlap returns the cautions of e.Overlap.
func (e Evaluated) overlap() (all []Caution) {
	switch o := e.Overlap; {
	case o.Trained > 0:
		all = append(all, OnTrained(o.Trained, e.Examples, o.Rest))
	case o.Untraced:
		all = append(all, UnknownTraining())
	}
	all = append(all, Warned(e.Overlap.Doubts)...)
	if shared := affected(uint32(e.Overlap.Grouped), e.Examples-e.Overlap.Trained, text.If(e.Overlap.Trained > 0, "other ")+"images"); shared != nil {
		all = append(all, Caution{TestCopies: e.Overlap.Grouped}.saying(
			notice.Gravef(SharedGroups, "Training examples share a group, such as a patient, with %s, so the figures are optimistic.", shared[0]).Advise("Evaluate images of other groups.")))
	}
	return all
}

// OnTrained returns the caution for examples of which some have trained the network. rest has the scores of the
// others, and is nil if there are none.
func OnTrained(trained, examples int, rest *api.Scores) Caution {
	n := notice.Gravef(TrainedBefore, "The network was trained on %d of these %d images, so the figures are optimistic.", trained, examples)
	if metric := rest.Leading(); rest != nil {
		n.Text += fmt.Sprintf(" On the other %d, the %s is %s.", examples-trained, apitext.Words(metric), apitext.Metric(rest, metric))
	} else {
		n.Remedy = "Evaluate other images."
	}
	return Caution{TestCopies: trained}.saying(n)
}

// A leak counts the held-out examples that depend on the training in one way.
type leak struct {
	val, test, folds uint32
	remedy           func() string
}

// heldOutLeaks has the leaks of a job's validation and test splits, or those of its folds.
type heldOutLeaks struct{ copies, near, grouped, unlabelled, trained, taught leak }

func saying(remedy string) func() string { return func() string { return remedy } }

const (
	keepUnlabelledOut = "Keep those out with `--set data.copies=" + job.CopiesGroups + "`."
	evaluateNewImages = "Evaluate the model on a folder of new images."
)

func (e Evaluated) splitLeaks() heldOutLeaks {
	n := e.Set.Counts
	checking := func(format string) func() string {
		return func() string { return fmt.Sprintf(format, e.Set.checkCommand()) }
	}
	together := checking("Keep each group in one split: %s lists the groups and says how.")
	if e.Set.groupRemedy != "" {
		together = saying(e.Set.groupRemedy)
	}
	return heldOutLeaks{
		copies: leak{val: n.GetValidation(), test: n.GetTest(), remedy: checking("Find them with %s.")},
		near: leak{val: n.GetNearValidation(), test: n.GetNearTest(), remedy: checking(
			"Find them with %s, and test on images from another source.")},
		grouped:    leak{val: n.GetGroupedValidation(), test: n.GetGroupedTest(), remedy: together},
		unlabelled: leak{val: n.GetUnlabelled().GetValidation(), test: n.GetUnlabelled().GetTest(), remedy: saying(keepUnlabelledOut)},
		trained:    leak{val: n.GetTrainedValidation(), test: n.GetTrainedTest(), remedy: saying("Hold out images that no earlier run has trained on.")},
		taught:     leak{val: n.GetTaughtValidation(), test: n.GetTaughtTest(), remedy: saying(evaluateNewImages)},
	}
}

// foldLeaks has no trained examples, because a job with such weights is refused.
func (e Evaluated) foldLeaks() heldOutLeaks {
	n, together := e.Set.Counts.GetFolds(), saying(evaluateNewImages) // they form a chain that is too long for one fold
	if e.Set.Source().Copies == job.CopiesIgnore {
		together = saying("Keep them in one fold with `--set data.copies=" + job.CopiesTogether + "`.")
	}
	return heldOutLeaks{
		copies: leak{folds: n.GetCopies(), remedy: together},
		near:   leak{folds: n.GetNear(), remedy: together},
		grouped: leak{folds: n.GetGrouped(), remedy: saying(
			"Keep each group in one fold with `" + printable.Text(n.GetGroupFlag()) + "`; `--group-column none` says that there are no groups.")},
		unlabelled: leak{folds: e.Set.Counts.GetUnlabelled().GetFolds(), remedy: saying("All folds train on the same unlabelled images: use only those of other groups.")},
		taught:     leak{folds: n.GetTaught(), remedy: saying(evaluateNewImages)},
	}
}

// recordedLeaks cautions about each leak that affects at least 1 % of a split's examples. Fewer cannot
// change a metric by a percentage point, and published sets have some.
func (e Evaluated) recordedLeaks(l heldOutLeaks) (all []Caution) {
	d, n := e.Recipe.Data, e.Set.Counts
	add := func(kind string, l leak, fact string) bool {
		c := Caution{ValidationCopies: int(l.val), TestCopies: int(l.test), FoldCopies: int(l.folds)}
		parts := slices.Concat(affected(l.val, d.Val, "validation examples"), affected(l.test, d.Test, "test examples"), affected(l.folds, e.Examples, "examples that the folds hold out"))
		if len(parts) > 0 {
			onlyValidation := l.test+l.folds == 0 && d.Test > 0 // the test figures, which lead, are fair
			told := notice.Cautionf(kind, "%s %s, so the %sfigures are optimistic.", fact, strings.Join(parts, " and "), text.If(onlyValidation, "validation ")).Advise("%s", l.remedy())
			if isLargeLeak(l.val, d.Val) && !onlyValidation || isLargeLeak(l.test, d.Test) || isLargeLeak(l.folds, e.Examples) {
				told.Weight = notice.Grave
			}
			all = append(all, c.saying(told))
		}
		return len(parts) > 0
	}
	add(Copies, l.copies, "The training examples include copies of")
	add(NearCopies, l.near, "The training examples include near-duplicates of")
	add(SharedGroups, l.grouped, "Training examples share a group, such as a patient, with")
	if !add(SharedGroups, l.unlabelled, "Unlabelled training images share a group, such as a patient, with") {
		all = append(all, e.unknownGroups()...)
	}
	if !add(TrainedBefore, l.trained, "The initial weights were trained on") && n.GetUntraced() {
		all = append(all, UnknownTraining())
	}
	switch {
	case add(TaughtBefore, l.taught, cmp.Or(text.If(e.Recipe.Taught(), "The teacher"), "A teacher of the initial weights")+" was trained on"):
	case n.GetTeacherUntraced():
		all = append(all, Caution{}.saying(notice.Cautionf(TaughtBefore, "It is not known whether the evaluated images have trained the teacher, so the figures may be optimistic.").
			Advise("Name the teacher by the folder of its run, or test only on new images.")))
	case e.Split == PooledSplit && e.Recipe.Taught() && n.GetFolds() == nil:
		all = append(all, Caution{}.saying(notice.Cautionf(MaybeTrained, "If the teacher was trained on these images, it has taught each fold about its held-out ones, and the pooled figures are optimistic.").
			Advise("Test on new images.")))
	}
	return all
}

// isLargeLeak reports whether a leak can change an accuracy by five points.
func isLargeLeak(n uint32, of int) bool { return n > 0 && 20*int(n) >= of }

func affected(n uint32, of int, examples string) []string {
	if n == 0 || 100*int(n) < of {
		return nil
	}
	return []string{fmt.Sprintf("%d of the %d %s", n, of, examples)}
}

// unknownGroups cautions if a set has groups, and those of some unlabelled training images are not known.
func (e Evaluated) unknownGroups() []Caution {
	counted, all := e.Set.Counts.GetUnlabelled(), e.Recipe.Data.Unlabelled
	n := int(counted.GetUnknown())
	if counted == nil && all > 0 { // earlier releases have not looked
		d := e.Set.Source()
		if d.Layout.GroupPattern != "" || cmp.Or(d.Table.GroupColumn, job.TableNone) != job.TableNone {
			n = all
		}
	}
	if n == 0 {
		return nil
	}
	return []Caution{Caution{}.saying(notice.Cautionf(SharedGroups,
		"The data set has groups, such as patients, but the group of %d of the %s is not known. If they share one with evaluated images, the figures are optimistic.",
		n, text.NumberOf(all, "unlabelled image")).
		Advise("Train on the set's own files, and give each unlabelled image its group in the same way: by a row in the table, its path or its DICOM header."))}
}

// Source returns the settings that have read the set. It returns the zero value unless the facts are a job's.
func (f Facts) Source() job.Source {
	file, _ := job.Parse([]byte(f.jobFile), "")
	return file.Data
}

// checkCommand returns the command that checks the set's files, in backquotes.
func (f Facts) checkCommand() string {
	d := f.Source()
	if d.Dir == "" {
		return "`data check` on the set's files"
	}
	return "`" + printable.Text(platform.Coordinator(append([]string{"data", "check", platform.Operand(d.Dir)}, reading.Of(d).Arguments()...)...)) + "`"
}

// UnknownTraining returns the caution for weights whose training images cannot be recognised.
func UnknownTraining() Caution {
	return Caution{}.saying(notice.Cautionf(MaybeTrained, "It is not known whether the evaluated images have trained these weights before, so the figures may be optimistic.").
		Advise("Name the weights by the folder of their run, or test only on new images."))
}
