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
	r := Reading{Table: job.Table{Path: "a.csv", LabelColumn: "dx"}, Layout: job.Layout{Exclude: "doc"}}
	later := Reading{Table: job.Table{Path: "b.csv"}, Layout: job.Layout{Exclude: "masks"}}
	if got, want := r.With(later), (Reading{Table: job.Table{Path: "b.csv", LabelColumn: "dx"}, Layout: job.Layout{Exclude: "doc,masks"}}); got != want {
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

func TestAColumnTakesOneLine(t *testing.T) {
	column := func(name, values string, then ...Choice) Choice {
		return Choice{Add: Reading{Table: job.Table{LabelColumn: name}}, Topic: "Which column?", Values: values, Then: then}
	}
	skip := Choice{Meaning: "leave them out", Add: Reading{Table: job.Table{Blank: job.MarkSkip}, SkipBroken: true}}
	group := Choice{Add: Reading{Table: job.Table{GroupColumn: "id"}}, Topic: "Which groups?", Values: "9 groups"}
	d := &Ambiguity{Question: "unclear", Choices: []Choice{column("dx", "a, b", skip), column("grade", "1, 2"), column("x", "c", skip)}, Also: []*Ambiguity{{Choices: []Choice{group}}}}
	want := `unclear. Add the flags that answer each question:
  Which column?
    --label-column dx     # a, b
    --label-column grade  # 1, 2
    --label-column x      # c
  With dx or x, also add:
    --blank skip --skip-broken  # leave them out
  Which groups?
    --group-column id  # 9 groups`
	if got := d.Error(); got != want {
		t.Errorf("got\n%s\nwant\n%s", got, want)
	}
}

func TestAWarningHasAFewLines(t *testing.T) {
	w := Warning{Finding: "the labels may be in many columns"}
	for i := range 30 {
		name := fmt.Sprint("column", i)
		w.Choices = append(w.Choices, Choice{Meaning: name + " has them (100 images of cat, dog)", Add: Reading{Table: job.Table{LabelColumn: name}}, Assumed: i == 29})
	}
	short := w.String()
	if strings.Count(layout.Lines(short, layout.Standard), "\n") > 7 || !strings.Contains(short, "column0`") || !strings.Contains(short, "column29`") || !strings.HasSuffix(short, " more choices") {
		t.Errorf("got %s", short)
	}
	if all := w.Remedy(); strings.Count(all, "--label-column") != 30 {
		t.Errorf("the remedy lacks choices: %s", all)
	}
}
