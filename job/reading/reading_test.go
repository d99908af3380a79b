package reading

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

func TestEveryFieldSurvivesAJobFile(t *testing.T) {
	var r Reading
	var overrides []string
	for i, f := range r.Fields() {
		*f.Value = fmt.Sprint(`(\d), "a" #: `, i)
		if word, ok := map[string]string{"meaning": job.MarkSkip, "rule": job.SpellingExact, "window": "-10:59", "numbers": "4,3"}[f.Kind]; ok {
			*f.Value = word
		}
		overrides = append(overrides, f.Key()+"="+*f.Value)
	}
	f, err := job.ParseOverrides(overrides...)
	if err == nil {
		f, err = job.Parse(f.YAML(), "job.yaml")
	}
	if got := Of(f.Data); err != nil || got != r {
		t.Errorf("got %s, want %s: %v", got, r, err)
	}
}

func TestLaterFlagsReplaceOrAdd(t *testing.T) {
	r := Reading{job.Table{Path: "a.csv", LabelColumn: "dx"}, job.Layout{Exclude: "doc"}}
	later := Reading{job.Table{Path: "b.csv"}, job.Layout{Exclude: "masks"}}
	if got, want := r.With(later), (Reading{job.Table{Path: "b.csv", LabelColumn: "dx"}, job.Layout{Exclude: "doc,masks"}}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheFlagsOfAnAmbiguityStayOnOneLine(t *testing.T) {
	add := Reading{Table: job.Table{LabelColumn: strings.Repeat("Lung Opacity,", 9) + "Edema", Blank: job.MarkAbsent}}
	err := fmt.Errorf("data set: %w", &Ambiguity{Question: "unclear", Choices: []Choice{{Meaning: "a\nb", Add: add}}})
	lines := strings.Split(layout.Lines(printable.Error(err), layout.Standard), "\n")
	if len(lines) != 3 || lines[2] != "    "+add.String() {
		t.Errorf("got %q", lines)
	}
}
