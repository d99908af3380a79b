package runs

import (
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/api/apitext"
	"convoy/job"
)

// These kinds of cautions, and Copies, say that evaluated examples depend on the training.
const (
	NearCopies    = "near_copies"      // they are near-duplicates of training examples
	SharedGroups  = "shared_groups"    // they are in one group with training examples
	TrainedBefore = "trained_before"   // they have trained the weights
	MaybeTrained  = "unknown_training" // it is not known whether they have
	TaughtBefore  = "teacher_trained"  // they have trained the teacher, or may have
)

// IsLeak reports whether c is about data leakage.
func (c Caution) IsLeak() bool {
	return slices.Contains([]string{Copies, NearCopies, SharedGroups, TrainedBefore, MaybeTrained, TaughtBefore}, c.Kind)
}

// leaks returns the cautions about scored examples that depend on the training.
func (e Evaluated) leaks() []Caution {
	switch {
	case e.Overlap.Trained > 0:
		return []Caution{e.onTrained()}
	case e.Overlap.Untraced:
		return []Caution{UnknownTraining()}
	case e.Foreign:
	case e.Split == TestSplit, e.Split == ValidationSplit:
		return leaks(e.Set.Counts, e.Recipe.Data)
	case e.Split == PooledSplit && e.Recipe.Taught():
		return []Caution{{Kind: MaybeTrained, Text: "If the teacher was trained on these images, it has taught each fold about its held-out ones, and the pooled figures are optimistic. Test on new images."}}
	}
	return nil
}

// leaks cautions about each kind of leakage that affects at least 1 % of a split's examples. Fewer
// cannot change a metric by a percentage point, and published sets have some.
func leaks(n *api.Copies, d job.Data) (all []Caution) {
	add := func(kind string, val, test uint32, fact, remedy string) {
		c := Caution{Kind: kind, ValidationCopies: int(val), TestCopies: int(test)}
		parts := slices.Concat(affected(c.ValidationCopies, d.Val, "validation"), affected(c.TestCopies, d.Test, "test"))
		if len(parts) > 0 {
			c.Text = fmt.Sprintf("%s %s, so the figures are optimistic. %s", fact, strings.Join(parts, " and "), remedy)
			all = append(all, c)
		}
	}
	add(Copies, n.GetValidation(), n.GetTest(), "The training examples include copies of", "Find them with `coordinator data check`.")
	add(NearCopies, n.GetNearValidation(), n.GetNearTest(), "The training examples include near-duplicates of about",
		"Find these copies with `coordinator data check`, and keep one of each. If their names show them, --group-pattern keeps them in one split.")
	add(SharedGroups, n.GetGroupedValidation(), n.GetGroupedTest(), "Training examples share a group, such as a patient, with",
		"Keep each group in one split: `coordinator data check` lists the groups and says how.")
	add(TrainedBefore, n.GetTrainedValidation(), n.GetTrainedTest(), "The initial weights were trained on", "Hold out images that no earlier run has trained on.")
	if n.GetUntraced() && !slices.ContainsFunc(all, func(c Caution) bool { return c.Kind == TrainedBefore }) {
		all = append(all, UnknownTraining())
	}
	before := len(all)
	add(TaughtBefore, n.GetTaughtValidation(), n.GetTaughtTest(), "The teacher was trained on",
		"Evaluate new images with `coordinator model eval RUN --data FOLDER`.")
	if n.GetTeacherUntraced() && len(all) == before {
		all = append(all, Caution{Kind: TaughtBefore, Text: "It is not known whether the evaluated images have trained the teacher, so the figures may be optimistic. " +
			"Name the teacher by the folder of its run, or test only on new images."})
	}
	return all
}

func affected(n, of int, split string) []string {
	if n == 0 || 100*n < of {
		return nil
	}
	return []string{fmt.Sprintf("%d of the %d %s examples", n, of, split)}
}

// UnknownTraining returns the caution for weights whose training images cannot be recognised.
func UnknownTraining() Caution {
	return Caution{Kind: MaybeTrained, Text: "It is not known whether the evaluated images have trained these weights before, so the figures may be optimistic. " +
		"Name the weights by the folder of their run, or test only on new images."}
}

// onTrained returns the caution for scored examples that have trained the network.
func (e Evaluated) onTrained() Caution {
	trained, rest := e.Overlap.Trained, e.Overlap.Rest
	c := Caution{Kind: TrainedBefore, TestCopies: trained, Text: fmt.Sprintf("The network was trained on %d of these %d images, so the figures are optimistic. ", trained, e.Examples)}
	if rest == nil {
		c.Text += "Evaluate other images."
		return c
	}
	metric := apitext.Leading(rest)
	c.Text += fmt.Sprintf("On the other %d, the %s is %s.", e.Examples-trained, apitext.Words(metric), apitext.Metric(rest, metric))
	return c
}
