package cautions

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/numeric/measure"
	"convoy/job"
)

var pets = []string{"dog", "cat", "\x1b[31mfox"}

// confused returns the evaluation with a confusion matrix: examples by class, then by prediction.
func confused(matrix ...[]int) Evaluated {
	var answers []float32
	correct := 0
	for class, row := range matrix {
		correct += row[class]
		for predicted, n := range row {
			answers = append(answers, slices.Repeat([]float32{float32(class), float32(predicted)}, n)...)
		}
	}
	n, measured := len(answers)/2, api.NewMeasured(measure.Form{Classes: len(matrix)}.Of(answers, nil))
	return Evaluated{
		Scores: &api.Scores{Accuracy: float64(correct) / float64(n), Measured: measured}, Examples: n, Split: "test",
		Name: func(class int) string { return pets[class] },
	}
}

func balanced(e Evaluated) Evaluated {
	e.Recipe.Sampling = job.SamplingBalanced
	return e
}

// trainedOn gives e the number of training examples of each class.
func trainedOn(e Evaluated, sizes ...int) Evaluated {
	e.Job = &api.JobStatus{Copies: &api.Copies{Classes: api.NewClassSizes(sizes)}}
	return e
}

func withPositive(e Evaluated, class int) Evaluated {
	e.Positive = &class
	return e
}

func inGroups(e Evaluated, sizes ...int) Evaluated {
	e.Groups = api.NewGroups(sizes, false)
	return e
}

func relabelled(e Evaluated, n int) Evaluated {
	e.Relabelled = n
	return e
}

// labelled returns an evaluation of three labels that a fifth of the examples have. skill is what a
// label adds to its random score.
func labelled(seed uint64, n int, skill float32) Evaluated {
	form, s := measure.Form{Classes: 3, Layout: measure.Scores}, rand.New(rand.NewPCG(seed, 0))
	answers := make([]float32, n*form.Row())
	for row := range slices.Chunk(answers, form.Row()) {
		var classes []int32
		scores := make([]float32, form.Classes)
		for class := range scores {
			if scores[class] = s.Float32() - 0.7; s.IntN(5) == 0 {
				classes, scores[class] = append(classes, int32(class)), scores[class]+skill
			}
		}
		measure.PutScores(row, classes, scores)
	}
	return Evaluated{Scores: &api.Scores{Measured: api.NewMeasured(form.Of(answers, nil))}, Examples: n, Name: func(int) string { return "" }}
}

func kindsAndTexts(all []Caution) string {
	var lines []string
	for _, c := range all {
		lines = append(lines, c.Kind+": "+c.Text)
	}
	return strings.Join(lines, "\n")
}

func TestCautionsFor(t *testing.T) {
	const longer = "Train for more --epochs, or on more examples."
	for name, c := range map[string]struct {
		of   Evaluated
		want string
	}{
		"healthy": {confused([]int{980, 20}, []int{30, 970}), ""},
		"always dog": {
			confused([]int{950, 0}, []int{50, 0}),
			`no_better_than_commonest: The test accuracy is no better than always answering "dog", which gives 95.00 %. The network never predicts "cat". ` + balanceClasses,
		},
		"a few cats by luck": {
			confused([]int{948, 2}, []int{45, 5}),
			`no_better_than_commonest: The test accuracy is not clearly better than always answering "dog", which gives 95.00 %. ` + balanceClasses,
		},
		"never the commonest": {
			confused([]int{0, 1000}, []int{0, 1000}),
			`no_better_than_commonest: The test accuracy is no better than the best constant guess, which gives 50.00 %. The network never predicts "dog". ` + longer,
		},
		"three positives": {
			withPositive(confused([]int{997, 0}, []int{0, 3}), 1),
			`few_examples: The sensitivity rests on only 3 test examples of "cat", and may be 43.8 to 100.0 %. More of them narrow this.`,
		},
		"three negatives": {
			withPositive(confused([]int{997, 0}, []int{0, 3}), 0),
			`few_examples: The specificity rests on only 3 test examples of "cat", and may be 43.8 to 100.0 %.`,
		},
		"few positives among few examples": {
			withPositive(confused([]int{40, 0}, []int{0, 3}), 1),
			`few_examples: With only 43 test examples, the true accuracy may be 91.8 to 100.0 % (95 % confidence). The sensitivity rests on only 3 test examples of "cat"`,
		},
		"enough positives": {withPositive(confused([]int{945, 5}, []int{10, 40}), 1), ""},
		"a handful of one class": {
			confused([]int{500, 0, 0}, []int{0, 500, 0}, []int{0, 0, 4}),
			"few_examples: The rarest class has only 4 of the 1004 test examples, so the accuracy says little about that class.",
		},
		"most cats": {confused([]int{945, 5}, []int{10, 40}), ""},
		"balanced at a price": {
			balanced(confused([]int{900, 50}, []int{10, 40})),
			`no_better_than_commonest: The test accuracy is no better than always answering "dog", which gives 95.00 %. Judge by the balanced accuracy, where that answer gives 50.00 %.`,
		},
		"balanced in vain": {
			balanced(confused([]int{950, 0}, []int{50, 0})),
			`no_better_than_commonest: The test accuracy is no better than always answering "dog", which gives 95.00 %. The network never predicts "cat". ` + longer,
		},
		"one of three equal classes is left out": {
			confused([]int{500, 0, 0}, []int{0, 500, 0}, []int{500, 0, 0}),
			`never_predicted: For the test examples, the network never predicts "\x1b[31mfox". ` + longer,
		},
		"only the test is imbalanced": {
			trainedOn(confused([]int{950, 0}, []int{50, 0}), 500, 500),
			`no_better_than_commonest: The test accuracy is no better than always answering "dog", which gives 95.00 %. The network never predicts "cat". ` + longer,
		},
		"only the training is": {
			trainedOn(confused([]int{1000, 0}, []int{1000, 0}), 950, 50),
			`no_better_than_commonest: The test accuracy is no better than always answering "dog", which gives 50.00 %. The network never predicts "cat". ` + balanceClasses,
		},
		"two patients": {
			inGroups(confused([]int{100, 0}, []int{0, 100}), 100, 100),
			"few_examples: With only 2 groups, such as patients, among the 200 test examples, the true accuracy may be 34.2 to 100.0 %",
		},
		"many pairs":           {inGroups(confused([]int{980, 20}, []int{30, 970}), slices.Repeat([]int{2}, 1000)...), ""},
		"several, in 4 groups": {inGroups(labelled(1, 1000, 0.5), 250, 250, 250, 250), "few_examples: With only 4 groups"},
		"a few corrections":    {relabelled(confused([]int{980, 20}, []int{30, 970}), 60), ""},
		"many corrections":     {relabelled(confused([]int{980, 20}, []int{30, 970}), 61), "corrected_labels: Corrections have changed the labels of 61 of the 2000 test examples."},
		"a folder of dogs":     {confused([]int{990, 10}, []int{0, 0}), ""},
		"four right answers": {
			confused([]int{3, 0}, []int{0, 1}),
			"few_examples: With only 4 test examples, the true accuracy may be 51.0 to 100.0 % (95 % confidence). More of them narrow this.",
		},
		"an earlier release":  {Evaluated{Scores: &api.Scores{Accuracy: 0.1}, Examples: 10000}, ""},
		"several labels":      {labelled(1, 1000, 0.5), ""},
		"several, by chance":  {labelled(1, 1000, 0), "no_better_than_commonest: The mAP is "},
		"several, but so few": {labelled(1, 50, 1), "few_examples: The rarest class has only "},
	} {
		got := For(c.of)
		if text := kindsAndTexts(got); len(got) != min(1, len(c.want)) || !strings.HasPrefix(text, c.want) {
			t.Errorf("%s:\n%s\nwant\n%s", name, text, c.want)
		}
	}
}

func finishedWith(id string, e Evaluated, counted *api.Copies) *api.JobStatus {
	return &api.JobStatus{
		Job: id, Phase: api.Phase_PHASE_FINISHED, Recipe: `{"data":{"val":200,"test":1000}}`, Copies: counted,
		HasTest: true, TestAccuracy: e.Scores.Accuracy, TestMeasured: e.Scores.Measured, ClassNames: map[uint32]string{0: "dog", 1: "cat"},
	}
}

func TestCautionsOfJobs(t *testing.T) {
	good, bad := confused([]int{490, 10}, []int{10, 490}), confused([]int{950, 0}, []int{50, 0})
	if got := OfJobs(finishedWith("a", good, &api.Copies{Validation: 1, Test: 9})); got != nil {
		t.Errorf("a few copies: %s", kindsAndTexts(got))
	}
	got := OfJobs(finishedWith("a", good, &api.Copies{Validation: 2, Test: 500}), finishedWith("b", bad, nil), finishedWith("c", bad, nil))
	if len(got) != 2 || !strings.HasPrefix(got[0].Text, "a: The training examples include copies of 2 of the 200 validation examples and 500 of the 1000 test") ||
		!strings.HasPrefix(got[1].Text, "b and c: ") || got[1].Commonest != "dog" || !slices.Equal(got[1].Unpredicted, []string{"cat"}) {
		t.Errorf("three jobs: %+v", got)
	}
	running := finishedWith("a", bad, nil)
	if running.Phase = api.Phase_PHASE_RUNNING; OfJobs(running) != nil {
		t.Error("a job is judged before its end")
	}
	if got := OfSweep(&api.SweepRecord{Winner: 1, Trials: []*api.Trial{{Epochs: 1}}}, finishedWith("a", bad, nil)); len(got) != 2 || got[1].Kind != ChosenByTest {
		t.Errorf("a sweep: %s", kindsAndTexts(got))
	}
}

func TestJobsShareOnlyEqualCautions(t *testing.T) {
	var jobs []*api.JobStatus
	for i, wrong := range []int{0, 10, 0, 1, 2, 3, 4} {
		s := finishedWith(string(rune('a'+i)), confused([]int{25, 0}, []int{wrong, 25 - wrong}), nil)
		s.Recipe = `{"data":{"test":50}}`
		jobs = append(jobs, s)
	}
	jobs[1].Epoch, jobs[1].Best = 2, &api.Evaluated{Epoch: 1}
	want := []string{
		"a and c: With only 50 test examples, the true accuracy may be 92.9 to 100.0 %",
		"b: With only 50 test examples, the true accuracy may be 67.0 to 88.8 %",
		"b: The test examples chose the best epoch",
		"d: With only 50 test examples, the true accuracy may be 89.5 to 99.6 %",
		"e, f and g: The caution few_examples applies too, with other figures.",
	}
	got := OfJobs(jobs...)
	if !slices.EqualFunc(got, want, func(c Caution, start string) bool { return strings.HasPrefix(c.Text, start) }) {
		t.Fatal(kindsAndTexts(got))
	}
	if rest := got[4]; rest.Interval != nil || len(rest.Jobs) != 3 {
		t.Errorf("the summary of the other jobs is %+v", rest)
	}
}

func TestOnlyTheBestCheckpointWasChosen(t *testing.T) {
	e := confused([]int{490, 10}, []int{10, 490})
	e.Job = finishedWith("a", e, nil)
	e.Job.Epoch, e.Job.Step, e.Job.Best = 3, 30, &api.Evaluated{Epoch: 2, Step: 20}
	for step, want := range map[uint64]int{20: 1, 30: 0} {
		if e.Step = step; len(For(e)) != want {
			t.Errorf("state %d: %q", step, kindsAndTexts(For(e)))
		}
	}
}

func TestRemarksSayItOnce(t *testing.T) {
	const advice = "It has learned nothing."
	if got := Remarks(advice, For(confused([]int{1000, 0}, []int{1000, 0}))); got != "\n"+advice+"\n" {
		t.Errorf("equal classes: %q", got)
	}
	if got := Remarks(advice, For(confused([]int{600, 400, 0}, []int{400, 600, 0}, []int{500, 500, 0}))); got != "\n"+advice+"\n" {
		t.Errorf("a class that is never predicted: %q", got)
	}
	if got := Remarks(advice, For(confused([]int{950, 0}, []int{50, 0}))); !strings.Contains(got, balanceClasses) {
		t.Errorf("unequal classes: %q", got)
	}
}
