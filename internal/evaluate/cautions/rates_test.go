package cautions

import (
	"fmt"
	"testing"

	"convoy/api"
	"convoy/internal/lists"
)

// screening returns a finished job whose test has a confusion matrix, with the classes dog and cat.
func screening(positive string, matrix ...[]int) *api.JobStatus {
	e := confused(matrix...)
	s := finishedWith("a", e, &api.Copies{TwoClasses: pets[:2], TestSplit: &api.Holdout{}})
	s.Recipe = fmt.Sprintf(`{"positive":%q,"data":{"classes":2,"test":%d}}`, positive, e.Examples)
	return s
}

// ofEarlierRelease removes what earlier releases have not stored.
func ofEarlierRelease(s *api.JobStatus) {
	commonest := s.TestMeasured.Commonest
	s.TestMeasured.CorrectByClass, s.Copies.TwoClasses, s.ClassNames = nil, nil, map[uint32]string{commonest: pets[commonest]}
}

func TestRatesOf(t *testing.T) {
	unequal, equal := [][]int{{270, 30}, {46, 104}}, [][]int{{15, 5}, {1, 19}}
	inGroups := func(byClass ...float64) func(*api.JobStatus) {
		return func(s *api.JobStatus) {
			s.Copies.TestSplit.Groups = &api.Groups{Count: 21, Effective: 1600.0 / 420, EffectiveByClass: byClass}
		}
	}
	for name, c := range map[string]struct {
		positive string
		matrix   [][]int
		change   func(*api.JobStatus)
		want     string
	}{
		"the second class":          {"cat", unequal, nil, "[69.3 % (61.5–76.2) of 150 cat images 90.0 % (86.1–92.9) of 300 dog images]"},
		"the first class":           {"dog", unequal, nil, "[90.0 % (86.1–92.9) of 300 dog images 69.3 % (61.5–76.2) of 150 cat images]"},
		"no positive class":         {"", unequal, nil, "[]"},
		"equal classes":             {"cat", equal, nil, "[95.0 % (76.4–99.1) of 20 cat images 75.0 % (53.1–88.8) of 20 dog images]"},
		"no positive examples":      {"cat", [][]int{{15, 5}, {0, 0}}, nil, "[75.0 % (53.1–88.8) of 20 dog images]"},
		"an earlier release":        {"cat", unequal, ofEarlierRelease, "[69.3 % (61.5–76.2) of 150 cat images 90.0 % (86.1–92.9) of 300 dog images]"},
		"its equal classes":         {"cat", equal, ofEarlierRelease, "[]"},
		"no class's name":           {"cat", unequal, func(s *api.JobStatus) { s.Copies, s.ClassNames = nil, nil }, "[]"},
		"one patient has all cats":  {"cat", equal, inGroups(20, 1), "[95.0 % (18.7–99.9) of 20 cat images 75.0 % (53.1–88.8) of 20 dog images]"},
		"groups of unknown classes": {"cat", equal, inGroups(), "[95.0 % (18.7–99.9) of 20 cat images 75.0 % (11.8–98.5) of 20 dog images]"},
		"groups that are not counted": {"cat", equal, func(s *api.JobStatus) {
			s.Copies, s.JobFile = nil, "model: lenet\ndata: {dir: a, group_pattern: '(.*)_'}"
		}, "[95.0 % of 20 cat images 75.0 % of 20 dog images]"},
	} {
		s := screening(c.positive, c.matrix...)
		if c.change != nil {
			c.change(s)
		}
		if got := fmt.Sprint(lists.Map(RatesOf(s).LeadingRates().Each(), Rate.String)); got != c.want {
			t.Errorf("%s: %s, want %s", name, got, c.want)
		}
	}
}

func TestRatesOfFoldsHaveTheFoldsIntervals(t *testing.T) {
	s := screening("cat", []int{90, 10}, []int{2, 8})
	s.HasTest, s.CrossValidation = false, &api.CrossValidation{
		Examples: 110, Accuracy: s.TestAccuracy, Low: 0.7, High: 0.95, Measured: s.TestMeasured,
		RecallIntervals: []*api.Interval{{Low: 0.75, High: 0.96}, {Low: 0.3, High: 0.97}},
	}
	if got := RatesOf(s).PooledRates.Each()[0].String(); got != "80.0 % (30.0–97.0) of 10 cat images" {
		t.Error(got)
	}
	few := lists.Where(OfJobs(s), func(c Caution) bool { return c.Kind == FewExamples })
	if got := kindsAndTexts(few); got != `few_examples: The sensitivity rests on only 10 pooled examples of "cat", and may be 30.0 to 97.0 %. More of them narrow this.` {
		t.Error(got)
	}
}
