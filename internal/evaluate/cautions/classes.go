package cautions

import (
	"cmp"
	"fmt"
	"math"
	"slices"
	"strings"

	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/numeric/fmath"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
)

// withUnpredicted completes c. baseline is a sentence if a network is no better than the majority-class baseline,
// and else "". It adds the classes that are never predicted. The two have one remedy, so they are one caution.
func (e Evaluated) withUnpredicted(c Caution, baseline string) []Caution {
	m, kind, findings := e.Scores.Measured, NeverPredicted, []string(nil)
	c.Unpredicted, c.UnpredictedCount = lists.Map(m.SomeUnpredicted, e.name), int(m.Unpredicted)
	if baseline != "" {
		kind, findings = NoBetterThanCommonest, []string{baseline}
	}
	if m.Unpredicted > 0 {
		// A job with folds may also have a test split, and the baseline's sentence names the split already.
		subject := cmp.Or(text.If(baseline == "" && e.Split != "", "For the "+e.of("examples")+", the network"), "The network")
		findings = append(findings, subject+" never predicts "+classList(c.Unpredicted, c.UnpredictedCount)+".")
	}
	if findings == nil {
		return nil
	}
	return []Caution{c.saying(notice.Cautionf(kind, "%s", strings.Join(findings, " ")).Advise("%s", e.remedy()))}
}

// likeCommonest cautions unless the accuracy is significantly above the commonest class's share.
func (e Evaluated) likeCommonest() []Caution {
	m, accuracy := e.Scores.Measured, e.Scores.Accuracy
	if m.GetLabels() == 0 {
		return nil
	}
	share := e.share(m.CommonestExamples)
	if m.Occurring < 2 || accuracy == 1 || accuracy > share+float64(e.luck(share)) || e.detects() {
		return e.withUnpredicted(Caution{}, "")
	}
	baseline := fmt.Sprintf("always answering %.40q", e.name(m.Commonest))
	if slices.Contains(m.SomeUnpredicted, m.Commonest) { // the next sentence says that the network never answers that
		baseline = "the best constant guess"
	}
	return e.withUnpredicted(Caution{Commonest: e.name(m.Commonest), CommonestShare: share}, fmt.Sprintf(
		"The %s is %s than %s, which gives %s.", e.of("accuracy"), notBetter(accuracy, share), baseline, text.Percent(share)))
}

// detects reports whether a network answers its positive class significantly more often for images of that class than
// for the others. Its accuracy may still be below the commonest class's share, because it accepts false positives.
func (e Evaluated) detects() bool {
	r := e.rates(e.Scores.Measured)
	if r == nil || r.Sensitivity == nil || r.Specificity == nil {
		return false
	}
	positives, negatives := float64(r.Positives), float64(r.Negatives)
	answered := float64(r.TruePositives+r.Negatives-r.TrueNegatives) / (positives + negatives)
	return *r.Sensitivity+*r.Specificity-1 > oneSided*math.Sqrt(answered*(1-answered)*(1/positives+1/negatives))
}

// likeEqualScores is likeCommonest for multi-label data. If all examples get the same score, a
// class's average precision is its prevalence. Random scores give about ln(n)/n more.
func (e Evaluated) likeEqualScores() []Caution {
	m, n := e.Scores.Measured, float64(e.Examples)
	if m.GetLabels() == 0 {
		return nil
	}
	share := e.share(m.Labels) / float64(m.Occurring)
	precision, _ := e.Scores.Metric(measure.MeanAP)
	if precision == 1 || precision > share+(1-share)*fmath.Log(n)/n+float64(e.luck(share)) {
		return e.withUnpredicted(Caution{}, "")
	}
	return e.withUnpredicted(Caution{}, fmt.Sprintf("The %s is %s than giving all examples the same answer, which gives %s.",
		e.of("mAP"), notBetter(precision, share), text.Percent(share)))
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

// imbalanced reports whether the network's training examples were.
func (e Evaluated) imbalanced() bool {
	heldOut := e.Scores.Measured
	if e.Foreign {
		heldOut = nil
	}
	return e.Job.GetCopies().GetClasses().Imbalanced(heldOut)
}

// remedy says how a network comes to tell all its classes apart.
func (e Evaluated) remedy() string {
	m, r := e.Scores.Measured, e.Recipe
	balanced, _ := e.Scores.Metric(measure.BalancedAccuracy)
	chance := 1 / float64(m.Occurring)
	switch {
	case LacksParts(e.Set.Counts, r.Data):
		return "What tells the classes apart may be in the channels, pages or frames that are not read."
	case e.imbalanced() && r.ClassWeights.IsZero() && len(r.Criterion.Weight)+len(r.Criterion.PosWeight) == 0 && !r.SamplesClasses():
		return balanceClasses
	case m.Unequal() && m.Unpredicted == 0 && balanced > chance:
		return fmt.Sprintf("Judge by the balanced accuracy, where that answer gives %s.", text.Percent(chance))
	}
	return e.moreTraining()
}

func (e Evaluated) share(examples uint32) float64 { return float64(examples) / float64(e.Examples) }
