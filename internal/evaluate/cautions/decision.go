package cautions

import (
	"convoy/internal/data/core"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/notice"
	"convoy/internal/numeric/measure"
	"convoy/internal/text"
	"convoy/internal/text/printable"
)

// These are the kinds of cautions about a model's positive class and its thresholds.
const (
	AssumedPositive = "assumed_positive" // the overall sensitivity is that of a class which the user has not chosen
	ChoseThreshold  = "chose_threshold"  // the evaluated images have chosen the model's thresholds
	FewPositives    = "few_positives"    // the sensitivity on new images may be much lower than the wanted one
)

// PositiveAssumed cautions that the second of two classes counts as the positive one.
func PositiveAssumed(first, second string) Caution {
	return Caution{}.saying(notice.Cautionf(AssumedPositive,
		"The overall sensitivity and specificity take %q as the positive class, only because it is the second one. For %q the two are exchanged.", printable.Text(second), printable.Text(first)).
		Advise("Name the class with --positive."))
}

// OfThreshold returns a caution if a split of a set, or scoring.All, has chosen a network's thresholds.
func OfThreshold(t *scoring.Network, m core.Manifest, split string) []Caution {
	on := t.ChosenOn()
	if overlaps := on.Split == split || split == scoring.All; !overlaps || on.Manifest != m.Digest().String() {
		return nil
	}
	return []Caution{Caution{Examples: on.Count}.saying(notice.Cautionf(ChoseThreshold,
		"The model's decision threshold was chosen on %d of these images, so the figures that depend on it are optimistic.", on.Count).Advise("Evaluate other images with --data."))}
}

// OfSensitivity returns a caution unless the positive images that have chosen a threshold show its wanted
// sensitivity within five points. found has the rates on them. Without an interval, they are in unknown groups.
func OfSensitivity(wanted float64, found BinaryRates) []Caution {
	const tolerance = 0.05
	low, _ := measure.Wilson(*found.Sensitivity, float64(found.Positives))
	lostGroups := found.SensitivityInterval == nil
	if !lostGroups {
		low = found.SensitivityInterval[0]
	}
	if low >= wanted-tolerance && !lostGroups {
		return nil
	}
	return []Caution{Caution{Examples: found.Positives}.saying(notice.Cautionf(FewPositives,
		"A threshold from %s reaches the wanted sensitivity only on average. On new images this one may give %.0f %%%s.",
		text.NumberOf(found.Positives, "positive image"), 100*low, text.If(lostGroups, ", or less, because the images of a group are alike")).
		Advise("Check it on more images with `coordinator model eval RUN --data FOLDER`."))}
}
