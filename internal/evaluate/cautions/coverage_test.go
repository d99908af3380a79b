package cautions

import (
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/evaluate/scoring"
	"convoy/job"
)

func TestUntestedClassesNameTheirCause(t *testing.T) {
	split := func(h *api.Holdout) func(*Evaluated) {
		return func(e *Evaluated) { e.Set.Counts = &api.Copies{TestSplit: h} }
	}
	for want, change := range map[string]func(*Evaluated){
		`cover only 1 of the 3 classes: no evaluated image has "cat" or "\x1b[31mfox". Evaluate a folder`: func(*Evaluated) {},
		"The test split is the data set's own":                     split(&api.Holdout{}),
		"neither a duplicate nor in the same group":                split(&api.Holdout{SetAside: true}),
		"The images of 1 of these classes have trained":            split(&api.Holdout{SetAside: true, SpentClasses: 1}),
		"The images of these classes have trained the initial wei": split(&api.Holdout{SetAside: true, SpentClasses: 2}),
		"1 of the 3 classes of the published network":              func(e *Evaluated) { e.Published = true },
		"1 of the 3 classes. Evaluate":                             func(e *Evaluated) { e.Scores.Measured.SomeAbsent = nil }, // an earlier release
	} {
		e := confused([]int{1000, 0, 0}, []int{0, 0, 0}, []int{0, 0, 0})
		e.Recipe.Data.Classes = 3
		change(&e)
		if got := For(e); len(got) != 1 || got[0].Kind != UntestedClasses || got[0].UntestedCount != 2 || !strings.Contains(got[0].Text, want) {
			t.Errorf("%s\nwant %s", kindsAndTexts(got), want)
		}
	}
}

func TestUnknownClassesCountAsMistakes(t *testing.T) {
	e := confused([]int{450, 50}, []int{0, 500})
	e.Unknown = scoring.UnknownClasses{Classes: []string{"fox"}, Listed: `"fox"`, Examples: 250, Unscored: 250, Correct: 950}
	if got := For(e); len(got) != 1 || *got[0].Overall != 0.76 || !strings.Contains(got[0].Text, "250 of the 1250 images. With those images counted as mistakes, the accuracy is 76.00 %") {
		t.Error(kindsAndTexts(got))
	}
}

// TestFoldsAndTestOfOneJob: each has its own leaks, and what holds for the set is said once.
func TestFoldsAndTestOfOneJob(t *testing.T) {
	good := confused([]int{490, 10}, []int{10, 490})
	s := finishedWith("a", good, &api.Copies{
		GroupedTest: 500, Folds: &api.FoldLeaks{Grouped: 900, GroupFlag: "--group-column patient"},
		LeftOut: []*api.LeftOut{{Reason: "no_row", Images: 3, Text: "3 \x1b"}, {Reason: "excluded", Images: 1, Text: "1"}},
	})
	s.CrossValidation, s.DataWarnings = &api.CrossValidation{Examples: 1000, Accuracy: 0.98, Low: 0.9, High: 1, Measured: good.Scores.Measured}, []string{"odd"}
	s.JobFile = "model: lenet\ndata: {dir: /sets/my pets, label_column: kind}"
	got := OfJobs(s)
	if len(got) != 4 || got[0].FoldCopies != 900 || !strings.Contains(got[0].Text, "`--group-column patient`") ||
		got[2].LeftOut != 4 || got[2].LeftOutBy["no_row"] != 3 || strings.Contains(got[2].Text, "\x1b") ||
		got[1].TestCopies != 500 || !strings.Contains(got[1].Text, "data check ") || !strings.Contains(got[1].Text, " --label-column kind`") || !got[3].IsWarning() {
		t.Error(kindsAndTexts(got))
	}
}

func TestReleasedStudentsWithGroups(t *testing.T) {
	e := confused([]int{490, 10}, []int{10, 490})
	e.Recipe.Data = job.Data{Unlabelled: 30}
	for file, want := range map[string]int{"model: lenet\ndata: {dir: a, group_column: patient}": 1, "model: lenet\ndata: {dir: a, group_column: none}": 0, "model: lenet\ndata: {dir: a}": 0} {
		e.Set = FactsOfJob(&api.JobStatus{JobFile: file})
		if got := For(e); len(got) != want {
			t.Errorf("%s: %s", file, kindsAndTexts(got))
		}
	}
}

func TestSpareOutputsAreNotUntested(t *testing.T) {
	e := confused([]int{1000, 0, 0}, []int{0, 0, 0}, []int{0, 0, 0})
	e.Recipe.Data.Classes = 3
	e.Job = &api.JobStatus{JobFile: "model: lenet\ndata: {dir: a, outputs: 3}", Copies: &api.Copies{Classes: api.NewClassSizes([]int{9, 0, 0}, []int{1, 0, 0})}}
	if got := For(e); got != nil {
		t.Error(kindsAndTexts(got))
	}
	e.Job.Copies.Classes = api.NewClassSizes([]int{9, 0, 2}, []int{1, 0, 0})
	if got := For(e); len(got) != 1 || !strings.Contains(got[0].Text, `1 of the 2 classes: no evaluated image has "\x1b[31mfox".`) {
		t.Error(kindsAndTexts(got))
	}
	if e.Job.JobFile = "model: lenet\ndata: {dir: a}"; For(e)[0].UntestedCount != 2 {
		t.Error("a class that the data names is taken for a spare output")
	}
}
