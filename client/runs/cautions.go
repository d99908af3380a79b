package runs

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
)

// A Caution says why a result may mislead. CautionsFor decides on them for runs, jobs, sweeps,
// evaluations and the web UI.
type Caution struct {
	Kind   string   `json:"kind"`
	Jobs   []string `json:"cautioned_jobs,omitempty"` // if several jobs are compared; the other fields are the first one's
	Chosen []string `json:"chosen,omitempty"`         // for ChosenByTest
	// Commonest and its share of the examples are for NoBetterThanCommonest with one class for each example.
	Commonest      string  `json:"commonest_class,omitempty"`
	CommonestShare float64 `json:"commonest_share,omitempty"`
	// These are for NeverPredicted, and for NoBetterThanCommonest, which includes it.
	Unpredicted      []string `json:"unpredicted_classes,omitempty"` // the first five
	UnpredictedCount int      `json:"unpredicted_count,omitempty"`
	// These are for Cropped.
	CroppedImages float64 `json:"cropped_images_share,omitempty"`
	CroppedLength float64 `json:"cropped_length_share,omitempty"`
	// BetterEpoch is for WorseStage.
	BetterEpoch int `json:"better_epoch,omitempty"`
	// These are for FewExamples, and Examples also for UnknownClasses. There is no interval for multi-label data.
	Examples int       `json:"examples,omitempty"`
	Interval []float64 `json:"accuracy_interval,omitempty"`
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

	Text string `json:"text"` // cause and remedy, for people
}

// These are the kinds of cautions.
const (
	NoBetterThanCommonest = "no_better_than_commonest" // the same answer for all examples would do as well
	NeverPredicted        = "never_predicted"          // a class has examples, but is never the answer
	FewExamples           = "few_examples"             // the figures depend much on chance
	Copies                = "copies"                   // evaluated examples are also training examples
	ChosenByTest          = "chosen_by_test"           // the examples have chosen what they measure
)

// CautionsOf returns the cautions of jobs, without repeats. A job that has not ended has only the
// warnings about its data.
func CautionsOf(jobs ...*api.JobStatus) (all []Caution) {
	var chosen []string
	for _, s := range jobs {
		chosen = append(chosen, chosenIn(s)...)
		earlier := len(all) // a job's folds and its test may have cautions of one kind
		for _, c := range ofJob(s) {
			if len(jobs) > 1 {
				c.Jobs = []string{s.Job}
			}
			if i := slices.IndexFunc(all[:earlier], c.Repeats); i >= 0 {
				all[i].Jobs = slices.Compact(append(all[i].Jobs, s.Job))
			} else {
				all = append(all, c)
			}
		}
	}
	for i, c := range all {
		if n := len(c.Jobs); n > 0 {
			all[i].Text = printable.Text(c.Jobs[0]) + text.If(n > 1, fmt.Sprintf(" (and likewise %d more)", n-1)) + ": " + c.Text
		}
	}
	slices.Sort(chosen)
	return append(all, chosenByTest(slices.Compact(chosen)...)...)
}

// SweepCautions returns the cautions of a sweep, with those of its winner, which may be nil.
func SweepCautions(r *api.SweepRecord, winner *api.JobStatus) []Caution {
	all := ofJob(winner)
	byTest := func(t *api.Trial) bool { return t.Tested() && t.Validation == nil }
	if (r.GetWinner() > 0 || r.GetDecided() > 0) && slices.ContainsFunc(r.GetTrials(), byTest) {
		return append(all, chosenByTest(chosenTrials)...)
	}
	return all
}

// Remarks returns the paragraphs that end a result: the advice, which may be empty, and the
// cautions. Each begins with an empty line. The advice for a network that did not learn takes the
// place of the caution that says so, because its remedy follows from the whole training. The
// exception is class imbalance, which the advice does not cover.
func Remarks(advice string, cautions []Caution) string {
	var all strings.Builder
	if advice != "" {
		all.WriteString("\n" + advice + "\n")
	}
	for _, c := range cautions {
		if advice == "" || c.Kind != NoBetterThanCommonest || strings.HasSuffix(c.Text, balanceClasses) {
			all.WriteString("\n" + text.If(c.IsWarning(), "warning: ") + c.Text + "\n")
		}
	}
	return all.String()
}

// A normal variable exceeds its mean by oneSided standard deviations in 5 % of all cases.
const oneSided = 1.645

// answers cautions if a network is no better than the majority-class baseline, or never predicts
// some classes. The two have one remedy, so they are one caution.
func (e Evaluated) answers() []Caution {
	m := e.Scores.Measured
	if m.GetLabels() == 0 {
		return nil
	}
	c := Caution{Kind: NoBetterThanCommonest, Unpredicted: lists.Map(m.SomeUnpredicted, e.name), UnpredictedCount: int(m.Unpredicted)}
	if e.Scores.Several() {
		c.Text = e.likeEqualScores()
	} else if c.Text = e.likeCommonest(); c.Text != "" {
		c.Commonest, c.CommonestShare = e.name(m.Commonest), e.share(m.CommonestExamples)
	}
	switch {
	case c.Text == "" && m.Unpredicted == 0:
		return nil
	case c.Text == "":
		c.Kind, c.Text = NeverPredicted, "The network never predicts "+classList(c.Unpredicted, c.UnpredictedCount)+". "
	case m.Unpredicted > 0:
		c.Text += "The network never predicts " + classList(c.Unpredicted, c.UnpredictedCount) + ". "
	}
	c.Text += e.remedy()
	return []Caution{c}
}

// likeCommonest returns a sentence unless the accuracy is significantly above the commonest class's
// share.
func (e Evaluated) likeCommonest() string {
	m, accuracy := e.Scores.Measured, e.Scores.Accuracy
	share := e.share(m.CommonestExamples)
	if m.Occurring < 2 || accuracy == 1 || accuracy > share+float64(e.luck(share)) {
		return ""
	}
	return fmt.Sprintf("The %s is %s than always answering %.40q, which gives %s. ",
		e.of("accuracy"), notBetter(accuracy, share), e.name(m.Commonest), text.Percent(share))
}

// likeEqualScores is likeCommonest for multi-label data. If all examples get the same score, a
// class's average precision is its prevalence. Random scores give about ln(n)/n more.
func (e Evaluated) likeEqualScores() string {
	m, n := e.Scores.Measured, float64(e.Examples)
	share := e.share(m.Labels) / float64(m.Occurring)
	precision, _ := e.Scores.Metric(measure.MeanAP)
	if precision == 1 || precision > share+(1-share)*fmath.Log(n)/n+float64(e.luck(share)) {
		return ""
	}
	return fmt.Sprintf("The %s is %s than giving all examples the same answer, which gives %s. ",
		e.of("mAP"), notBetter(precision, share), text.Percent(share))
}

// luck returns by how much chance may raise a share of the examples.
func (e Evaluated) luck(share float64) float64 {
	return oneSided * math.Sqrt(share*(1-share)/float64(e.Examples))
}

func notBetter(figure, than float64) string {
	if figure > than {
		return "not clearly better"
	}
	return "no better"
}

const balanceClasses = "The classes are unequal: train with --sampling balanced or --class-weights balanced."

// remedy says how a network comes to tell all its classes apart.
func (e Evaluated) remedy() string {
	m, r := e.Scores.Measured, e.Recipe
	balanced, _ := e.Scores.Metric(measure.BalancedAccuracy)
	chance := 1 / float64(m.Occurring)
	switch {
	case lacksParts(e.Set.Counts, r.Data):
		return "What tells the classes apart may be in the channels, pages or frames that are not read."
	case m.Unequal() && r.ClassWeights.IsZero() && r.Sampling == "":
		return balanceClasses
	case m.Unequal() && m.Unpredicted == 0 && balanced > chance:
		return fmt.Sprintf("Judge by the balanced accuracy, where that answer gives %s.", text.Percent(chance))
	case r.Stored() == job.Start{} && r.Data.Channels == 3:
		return "Train with --pretrained, on more examples, or for more --epochs."
	}
	return "Train for more --epochs, or on more examples."
}

// An accuracy is uncertain if its confidence interval reaches further than this on each side.
// Multi-label metrics are uncertain if a class has fewer examples.
const widestMargin, fewestOfClass = 0.03, 30

func (e Evaluated) fewExamples() []Caution {
	c := Caution{Kind: FewExamples, Examples: e.Examples}
	low, high := measure.Wilson(e.Scores.Accuracy, float64(e.Examples))
	if e.Split == PooledSplit { // the mistakes of folds are correlated
		low, high = e.Pooled.GetLow(), e.Pooled.GetHigh()
	}
	switch rarest := e.Scores.Measured.GetRarestExamples(); {
	case e.Scores.Several() && rarest > 0 && rarest < fewestOfClass:
		c.Text = fmt.Sprintf("The rarest class has only %d of the %d %s, so mAP and F1 are uncertain. Evaluate more examples of it.", rarest, e.Examples, e.of("examples"))
	case !e.Scores.Several() && high-low > 2*widestMargin:
		c.Interval = []float64{low, high}
		c.Text = fmt.Sprintf("With only %d %s, the true accuracy may be %.1f to %.1f %% (95 %% confidence). More of them narrow this.",
			e.Examples, e.of("example"+text.If(e.Examples > 1, "s")), 100*low, 100*high)
		c.Text += text.If(e.Grouped, " The range assumes independent images. These are in groups, so it is too narrow.")
	default:
		return nil
	}
	return []Caution{c}
}

func (e Evaluated) share(examples uint32) float64 { return float64(examples) / float64(e.Examples) }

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

// These are the kinds of model selection that can use the test split.
const (
	chosenBest   = "best_epoch"
	chosenStop   = "early_stop"
	chosenTrials = "sweep"
)

var chosenWords = map[string]string{chosenBest: "the best epoch", chosenStop: "when to stop", chosenTrials: "among the sweep's trials"}

// chosenIn returns the choices that a job based on its test split. A best epoch that is the last
// one does not count: it would be reported anyway.
func chosenIn(s *api.JobStatus) (chosen []string) {
	if !s.GetPhase().Ended() || !s.GetHasTest() || s.GetValidation() != nil {
		return nil
	}
	if s.Best != nil && s.Best.Epoch != s.Epoch {
		chosen = append(chosen, chosenBest)
	}
	if s.Sweep != "" {
		chosen = append(chosen, chosenTrials)
	} else if s.StoppedEarly {
		chosen = append(chosen, chosenStop)
	}
	return chosen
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
	return []Caution{{Kind: ChosenByTest, Chosen: chosen, Text: fmt.Sprintf(
		"The test examples chose %s, so %s optimistic. Let other examples choose: --set data.validation=0.1",
		strings.Join(words, " and "), figures)}}
}

// Chose reports whether c says that a job's test examples have chosen the network that is evaluated: its best
// checkpoint, or else its last one.
func (c Caution) Chose(best bool) bool {
	return c.Kind == ChosenByTest && (best || !slices.Equal(c.Chosen, []string{chosenBest}))
}
