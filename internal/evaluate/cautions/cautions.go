package cautions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/data/setfacts"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/job"
)

// A Caution says why a result may mislead. It is a notice.Notice with figures: its Kind is the notice's
// name, and its Text ends with the remedy. For decides on them for runs, jobs, sweeps, evaluations
// and the web UI.
type Caution struct {
	Kind   string   `json:"kind"`
	Jobs   []string `json:"cautioned_jobs,omitempty"` // if several jobs are compared; the text holds for each
	Chosen []string `json:"chosen,omitempty"`         // for ChosenByTest
	// Commonest and its share of the examples are for NoBetterThanCommonest with one class for each example.
	Commonest      string  `json:"commonest_class,omitempty"`
	CommonestShare float64 `json:"commonest_share,omitempty"`
	// These are for NeverPredicted, and for NoBetterThanCommonest, which includes it.
	Unpredicted      []string `json:"unpredicted_classes,omitempty"` // the first five
	UnpredictedCount int      `json:"unpredicted_count,omitempty"`
	// Unlearned is for NoBetterThanConstant. It names those of the first eight targets to which that applies.
	Unlearned []string `json:"unlearned_targets,omitempty"`
	// These are for Cropped.
	CroppedImages float64 `json:"cropped_images_share,omitempty"`
	CroppedLength float64 `json:"cropped_length_share,omitempty"`
	// BetterEpoch is for WorseStage.
	BetterEpoch int `json:"better_epoch,omitempty"`
	// These are for FewExamples, and Examples also for UnknownClasses. Only single-label data has an interval.
	Examples int       `json:"examples,omitempty"`
	Interval []float64 `json:"accuracy_interval,omitempty"`
	Groups   int       `json:"group_count,omitempty"` // in which the examples are
	// Relabelled is for CorrectedLabels.
	Relabelled int `json:"relabelled_examples,omitempty"`
	// These are for the kinds of leakage.
	ValidationCopies int `json:"validation_copies,omitempty"`
	TestCopies       int `json:"test_copies,omitempty"`
	FoldCopies       int `json:"fold_copies,omitempty"`
	// These are for UntestedClasses. Jobs of earlier releases have only the count.
	Untested      []string `json:"untested_classes,omitempty"` // the first five
	UntestedCount int      `json:"untested_count,omitempty"`
	// These are for UnknownClasses.
	Unknown         []string `json:"unknown_classes,omitempty"` // the first five
	UnknownCount    int      `json:"unknown_count,omitempty"`
	UnknownExamples int      `json:"unknown_examples,omitempty"`
	Overall         *float64 `json:"overall_accuracy,omitempty"` // with those examples counted as mistakes
	// These are for LeftOutImages, and LeftOutBy also for PartlyRead.
	LeftOut   int            `json:"left_out_count,omitempty"`
	LeftOutBy map[string]int `json:"left_out_by_reason,omitempty"`

	Text   string        `json:"text"` // cause and remedy, for people
	Remedy string        `json:"remedy,omitempty"`
	Weight notice.Weight `json:"weight"`
	// FromInputs means that it was found when data, weights and settings were read. It has no figures then.
	FromInputs bool `json:"from_inputs,omitempty"`
}

// saying returns the figures of c with the words of n.
func (c Caution) saying(n notice.Notice) Caution {
	c.Kind, c.Weight, c.Text, c.Remedy = n.Name, n.Weight, n.String(), n.Remedy
	return c
}

// Notice returns c without its figures.
func (c Caution) Notice() notice.Notice {
	n := notice.Notice{Name: c.Kind, Weight: c.Weight, Text: c.Text, Remedy: c.Remedy}
	if c.Remedy != "" {
		n.Text = strings.TrimRight(strings.TrimSuffix(c.Text, c.Remedy), ":; ")
	}
	return n
}

// IsGrave reports whether the result is probably wrong.
func (c Caution) IsGrave() bool { return c.Weight == notice.Grave }

// GravestFirst sorts cautions in place. Those of one weight keep their order.
func GravestFirst(cautions []Caution) []Caution {
	slices.SortStableFunc(cautions, func(a, b Caution) int { return notice.GravestFirst(a.Weight, b.Weight) })
	return cautions
}

// These are the kinds of cautions.
const (
	NoBetterThanCommonest = "no_better_than_commonest" // the same answer for all examples would do as well
	NoBetterThanConstant  = "no_better_than_constant"  // likewise, for regression
	NeverPredicted        = "never_predicted"          // a class has examples, but is never the answer
	FewExamples           = "few_examples"             // the figures depend much on chance
	Copies                = "copies"                   // evaluated examples are also training examples
	ChosenByTest          = "chosen_by_test"           // the examples have chosen what they measure
)

// OfSweep returns the cautions of a sweep, with those of its winner, which may be nil.
func OfSweep(r *api.SweepRecord, winner *api.JobStatus) []Caution {
	all := GravestFirst(ofJob(winner))
	byTest := func(t *api.Trial) bool { return t.Tested() && t.Validation == nil }
	hasChosen := r.GetWinner() > 0 || r.GetDecided() > 0
	if hasChosen && slices.ContainsFunc(r.GetTrials(), byTest) && !setfacts.RecipeOf(winner).Data.TrainAll {
		return append(all, chosenByTest(chosenTrials)...)
	}
	return all
}

// Remarks returns the paragraphs that end a result: the grave cautions, the advice, which may be empty, and the
// other cautions. Each begins with an empty line. The advice for a network that did not learn takes the
// place of the cautions that say so, because its remedy follows from the whole training. The
// exception is class imbalance, which the advice does not cover.
func Remarks(advice string, cautions []Caution) string {
	var all strings.Builder
	for _, c := range lists.Where(cautions, Caution.IsGrave) {
		all.WriteString("\n" + c.Label() + c.Text + "\n")
	}
	if advice != "" {
		all.WriteString("\n" + advice + "\n")
	}
	for _, c := range cautions {
		aboutAnswers := c.Kind == NoBetterThanCommonest || c.Kind == NeverPredicted
		advised := advice != "" && aboutAnswers && c.Remedy != balanceClasses
		if !c.IsGrave() && !advised {
			all.WriteString("\n" + c.Label() + c.Text + "\n")
		}
	}
	return all.String()
}

// FailedToLearn reports whether a run's model is of no use: it has advice on a failed training, or a
// caution that a constant answer would do as well.
func FailedToLearn(advice string, cautions []Caution) bool {
	return advice != "" || slices.ContainsFunc(cautions, func(c Caution) bool {
		return c.Kind == NoBetterThanCommonest || c.Kind == NoBetterThanConstant
	})
}

// Label returns what precedes c on a terminal. An ordinary caution with figures is a paragraph without one.
func (c Caution) Label() string {
	if c.IsGrave() {
		return "grave warning: "
	}
	return text.If(c.IsWarning(), "warning: ")
}

// A normal variable exceeds its mean by oneSided standard deviations in 5 % of all cases.
const oneSided = 1.645

// A critic has the cautions that differ between the kinds of target.
type critic struct {
	answers     func(Evaluated) []Caution // if one answer for all examples would do as well
	fewExamples func(Evaluated) []Caution
	handed      string // examples of targets that mirroring changes
}

func (e Evaluated) critic() critic {
	return target.Choose(e.Scores.Kind(),
		critic{Evaluated.likeCommonest, Evaluated.uncertainAnswers, "arrows or letters"},
		critic{Evaluated.likeEqualScores, Evaluated.rareClass, "arrows or letters"},
		critic{Evaluated.likeConstant, Evaluated.uncertainErrors, "positions or angles"})
}

// moreTraining is the remedy for a network that has learned little, if no cause stands out.
func (e Evaluated) moreTraining() string {
	if e.Recipe.Stored() == (job.Start{}) && e.Recipe.Data.Channels == 3 {
		return "Train with --model auto, on more examples, or for more --epochs."
	}
	return "Train for more --epochs, or on more examples."
}

// of puts the split before a noun.
func (e Evaluated) of(noun string) string { return strings.TrimSpace(e.Split + " " + noun) }

func (e Evaluated) name(class uint32) string { return cmp.Or(e.Name(int(class)), fmt.Sprint(class)) }

// classList writes a number of classes, of which at least one is named: "ant", "bee" or 3 other classes.
func classList(names []string, all int) string {
	items := lists.Map(names, func(name string) string { return fmt.Sprintf("%.40q", name) })
	if more := all - len(items); more > 0 {
		items = append(items, fmt.Sprintf("%d other class%s", more, text.If(more > 1, "es")))
	}
	last := len(items) - 1
	return strings.Join(items[:last], ", ") + text.If(last > 0, " or ") + items[last]
}

// These are the kinds of model selection for which a job of releases 1 to 8 may have used its test split. Its stored
// result is still optimistic, and its record repeats the choice.
const (
	chosenBest   = "best_epoch"
	chosenStop   = "early_stop"
	chosenTrials = "sweep"
	chosenRates  = "schedule"
)

var chosenWords = map[string]string{chosenBest: "the best epoch", chosenStop: "when to stop", chosenTrials: "among the sweep's trials", chosenRates: "when to lower the learning rate"}

// chosenIn returns the choices that a job based on its test split. A best epoch that is the last
// one does not count: it would be reported anyway.
func chosenIn(s *api.JobStatus) (chosen []string) {
	if !s.GetPhase().Ended() || !s.GetHasTest() || s.GetValidation() != nil {
		return nil
	}
	if s.Best != nil && s.Best.Epoch != s.Epoch {
		chosen = append(chosen, chosenBest)
	}
	if r, err := job.ParseRecipe([]byte(s.Recipe)); err == nil && r.Schedule.EvaluatedMetric() != "" {
		chosen = append(chosen, chosenRates)
	}
	if s.Sweep != "" {
		chosen = append(chosen, chosenTrials)
	} else if s.StoppedEarly {
		chosen = append(chosen, chosenStop)
	}
	if chosen != nil && setfacts.RecipeOf(s).Data.TrainAll { // TestedOnTraining says more
		return nil
	}
	return chosen
}

// isLast reports whether the network has the last state of its job. A final test is a step that changes no state.
func (e Evaluated) isLast() bool { return e.Step+1 >= e.Job.GetStep() }

// chosen returns the choices of its job that have led to the network, if those were based on the scored examples.
func (e Evaluated) chosen() []string {
	if e.Foreign || e.Split != TestSplit {
		return nil
	}
	isBest := e.Job.GetBest() != nil && e.Job.Best.Step == e.Step
	return lists.Where(chosenIn(e.Job), func(what string) bool { return what != chosenBest || isBest })
}

func chosenByTest(chosen ...string) []Caution {
	if len(chosen) == 0 {
		return nil
	}
	words := lists.Map(chosen, func(what string) string { return chosenWords[what] })
	figures := "its figures are"
	if !slices.Equal(chosen, []string{chosenBest}) {
		figures = "the test figures are"
	}
	return []Caution{Caution{Chosen: chosen}.saying(notice.Cautionf(ChosenByTest, "The test examples chose %s, so %s optimistic.", strings.Join(words, " and "), figures).
		Advise("Let other examples choose: --set data.validation=0.1"))}
}

// Chose reports whether c says that a job's test examples have chosen the network that is evaluated: its best
// checkpoint, or else its last one.
func (c Caution) Chose(best bool) bool {
	return c.Kind == ChosenByTest && (best || !slices.Equal(c.Chosen, []string{chosenBest}))
}
