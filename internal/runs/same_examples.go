package runs

import (
	"bytes"
	"slices"

	"convoy/api"
	"convoy/internal/data/setfacts"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/job"
)

// SameExamples reports whether two jobs were scored on the same examples, in the same order and with the same
// labels, whatever the size at which the images were stored. Those are the test examples, or else the validation
// examples, and for two cross-validations also all labelled training examples. Classes count by their names, so
// the two networks may number them differently.
//
// It returns false if the statuses do not say. WithExampleDigests completes those of earlier releases.
func SameExamples(a, b *api.JobStatus) bool { return scoredOn(a).same(scoredOn(b)) }

// DataDiffers returns the note for a comparison of jobs that were scored on different examples, or "".
func DataDiffers(jobs []*api.JobStatus) string {
	all := lists.Where(lists.Map(jobs, scoredOn), func(e scoredExamples) bool { return e.data.Manifest != "" })
	for i, e := range all {
		if slices.ContainsFunc(all[:i], func(earlier scoredExamples) bool { return !earlier.same(e) }) {
			return "the data sets of these jobs differ, so their results may not be comparable"
		}
	}
	return ""
}

// scoredExamples identifies the examples that a job is scored on.
type scoredExamples struct {
	data        job.Data // zero if the job has no recipe yet
	dir         string   // of the original files
	test, folds *api.ExampleDigests
}

func scoredOn(s *api.JobStatus) scoredExamples {
	return scoredExamples{setfacts.RecipeOf(s).Data, cautions.FactsOfJob(s).Source().Dir, s.GetCopies().GetTestDigests(), s.GetCopies().GetFoldDigests()}
}

func (e scoredExamples) same(other scoredExamples) bool {
	if e.data.Manifest == other.data.Manifest {
		return e.data.Manifest != ""
	}
	equal := func(a, b *api.ExampleDigests) bool {
		if a == nil || b == nil || !bytes.Equal(a.Labels, b.Labels) {
			return false
		}
		if len(a.Files) > 0 && len(b.Files) > 0 {
			return bytes.Equal(a.Files, b.Files)
		}
		return e.dir != "" && e.dir == other.dir // in another folder, equal names may be those of other images
	}
	bothTest := e.data.Test+e.data.Val > 0 && other.data.Test+other.data.Val > 0
	bothFold := e.data.Folds > 0 && other.data.Folds > 0
	if bothTest && !equal(e.test, other.test) || bothFold && !equal(e.folds, other.folds) {
		return false
	}
	return bothTest || bothFold
}
