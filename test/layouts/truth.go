package layouts

import (
	"fmt"
	"slices"
	"strings"

	"convoy/internal/lists"
)

// Right reports whether r is a set with exactly the true examples, labels and splits.
func (l *Layout) Right(r Result) bool { return r.Stop == "" && l.misreading(r) == "" }

// misreading describes the first difference between a set and the truth, "" if there is none.
func (l *Layout) misreading(r Result) string {
	seen := make([]bool, len(l.examples))
	for _, got := range r.Examples {
		if got.Number >= len(seen) {
			return fmt.Sprintf("an image that is not an example is read as %q", r.labels(got))
		}
		want := l.examples[got.Number]
		switch {
		case seen[got.Number]:
			return want.path + " is there twice"
		case !slices.Equal(r.labels(got), want.labels):
			return fmt.Sprintf("%s is %q, want %q", want.path, r.labels(got), want.labels)
		case l.splits != nil && got.Split != want.split:
			return fmt.Sprintf("%s is in %s, want %s", want.path, got.Split, want.split)
		}
		seen[got.Number] = true
	}
	if at := slices.Index(seen, false); at >= 0 {
		return l.examples[at].path + " is left out"
	}
	if len(r.Classes) != len(l.classes) {
		return fmt.Sprintf("the classes are %q, want %q", r.Classes, l.classes)
	}
	return ""
}

// labels returns the sorted names of an example's classes.
func (r Result) labels(e Example) []string {
	return slices.Sorted(slices.Values(lists.Map(e.Classes, func(class int32) string { return r.Classes[class] })))
}

// onlyMergesSplits reports whether r has the true examples and labels, but merges splits.
func (l *Layout) onlyMergesSplits(r Result) bool {
	unsplit := *l
	unsplit.splits = nil
	return unsplit.Right(r) && l.mergesSplits(r)
}

// mergesSplits reports whether one of a set's splits has examples of several true splits.
func (l *Layout) mergesSplits(r Result) bool {
	trueSplit := map[string]string{}
	for _, got := range r.Examples {
		if got.Number >= len(l.examples) {
			continue
		}
		want := l.examples[got.Number].split
		if earlier, ok := trueSplit[got.Split]; ok && earlier != want {
			return true
		}
		trueSplit[got.Split] = want
	}
	return false
}

// Describe says what r is, and how it differs from the truth.
func (l *Layout) Describe(r Result) string {
	if r.Stop != "" {
		return "stops: " + r.Stop
	}
	verdict := "right"
	if wrong := l.misreading(r); wrong != "" {
		verdict = "misread: " + wrong
	}
	lines := []string{fmt.Sprintf("%s (digest %.12s, labels from %q)", verdict, r.Digest, r.LabelsFrom)}
	for _, q := range r.Questions {
		lines = append(lines, "  warning: "+q.Text)
	}
	return strings.Join(lines, "\n")
}
