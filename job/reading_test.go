package job_test

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/job/reading"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
	"convoy/job"
)

func TestEveryFieldSurvivesAJobFile(t *testing.T) {
	var r reading.Reading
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
	if got := reading.Of(f.Data); err != nil || got != r {
		t.Errorf("got %s, want %s: %v", got, r, err)
	}
}

func TestLaterFlagsReplaceOrAdd(t *testing.T) {
	r := reading.Reading{Table: job.Table{Path: "a.csv", LabelColumn: "dx"}, Layout: job.Layout{Exclude: "doc"}}
	later := reading.Reading{Table: job.Table{Path: "b.csv"}, Layout: job.Layout{Exclude: "masks"}}
	if got, want := r.With(later), (reading.Reading{Table: job.Table{Path: "b.csv", LabelColumn: "dx"}, Layout: job.Layout{Exclude: "doc,masks"}}); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestTheFlagsOfAnAmbiguityStayOnOneLine(t *testing.T) {
	add := reading.Reading{Table: job.Table{LabelColumn: strings.Repeat("Lung Opacity,", 9) + "Edema", Blank: job.MarkAbsent}}
	err := fmt.Errorf("data set: %w", &reading.Ambiguity{Question: "unclear", Choices: []reading.Choice{{Meaning: "a\nb", Add: add}}})
	lines := strings.Split(layout.Lines(printable.Error(err), layout.Standard), "\n")
	if len(lines) != 3 || lines[2] != "    "+add.String() {
		t.Errorf("got %q", lines)
	}
}

func TestAColumnTakesOneLine(t *testing.T) {
	column := func(name, values string, then ...reading.Choice) reading.Choice {
		return reading.Choice{Add: reading.Reading{Table: job.Table{LabelColumn: name}}, Topic: "Which column?", Values: values, Then: then}
	}
	skip := reading.Choice{Meaning: "leave them out", Add: reading.Reading{Table: job.Table{Blank: job.MarkSkip}, SkipBroken: true}}
	group := reading.Choice{Add: reading.Reading{Table: job.Table{GroupColumn: "id"}}, Topic: "Which groups?", Values: "9 groups"}
	d := &reading.Ambiguity{Question: "unclear", Choices: []reading.Choice{column("dx", "a, b", skip), column("grade", "1, 2"), column("x", "c", skip)}, Also: []*reading.Ambiguity{{Choices: []reading.Choice{group}}}}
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
	w := reading.Warning{Finding: "the labels may be in many columns"}
	for i := range 30 {
		name := fmt.Sprint("column", i)
		w.Choices = append(w.Choices, reading.Choice{Meaning: name + " has them (100 images of cat, dog)", Add: reading.Reading{Table: job.Table{LabelColumn: name}}, Assumed: i == 29})
	}
	short := w.String()
	if strings.Count(layout.Lines(short, layout.Standard), "\n") > 7 || !strings.Contains(short, "column0`") || !strings.Contains(short, "column29`") || !strings.HasSuffix(short, " more choices") {
		t.Errorf("got %s", short)
	}
	if all := w.Remedy(); strings.Count(all, "--label-column") != 30 {
		t.Errorf("the remedy lacks choices: %s", all)
	}
}
