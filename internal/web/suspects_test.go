package web

import (
	"bytes"
	"cmp"
	"errors"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/text"
)

// foldsPage returns the page of a run with folds, and the links to its views. Example 5 has the wrong label.
func foldsPage(t *testing.T, settings, dark, light string) (dir string, _ *Page, link func(view string) string) {
	dir = trained(t, ", folds: 4, validation: none"+settings, func(bright bool, i int) string {
		if bright != (i == 5) {
			return light
		}
		return dark
	})
	v := visit{Query: map[string][]string{}}
	return dir, ReadOnly(runs.Open(dir).Reader()), func(view string) string { return "/" + view + v.With("job", dir) }
}

func TestSuspects(t *testing.T) {
	dir, p, link := foldsPage(t, "", "<s>dark", "<s>bright")
	var result runs.Result
	if err := runs.ReadJSONFile(filepath.Join(dir, rundir.Result), &result); err != nil {
		t.Fatal(err)
	}
	pooled := result.CrossValidation
	expect(t, p, get(link("")), 200, "Result of the folds", "Accuracy</dt><dd>"+text.Percent(pooled.Accuracy)+" <small>(", "!Pooled accuracy", "95 % confidence interval", `href="suspects?job=`, "!a&amp;b5.png")
	body := expect(t, p, get(link("suspects")), 200, "labelled &lt;s&gt;dark", "suggested: &lt;s&gt;bright", "a&amp;b5.png")
	if n := strings.Count(body, `<img src="data:image/png`); n != pooled.Suspects {
		t.Errorf("%d photos, want %d", n, pooled.Suspects)
	}
	report, err := Report(t.Context(), runs.Open(dir).Reader(), dir, false, nil)
	if err != nil || !bytes.Contains(report, []byte("Result of the folds")) || !bytes.Contains(report, []byte("suggested: &lt;s&gt;bright")) {
		t.Errorf("the report lacks the folds: %v", err)
	}
	if err := os.Remove(filepath.Join(dir, rundir.HeldOut)); err != nil {
		t.Fatal(err)
	}
	expect(t, ReadOnly(p.reader), get(link("")), 200, "The result of the folds is not shown", "Training loss")
}

func TestSuspectsOfSeveralLabels(t *testing.T) {
	skip.Long(t)
	_, p, link := foldsPage(t, `, label_separator: "|"`, "dark", "bright|light")
	expect(t, p, get(link("suspects")), 200, "Pooled mAP", "Pooled exact match", "labelled dark", "suggested: bright, light", "a&amp;b5.png")
}

func TestErrorsAndSuspectsOfNumbers(t *testing.T) {
	p, j, link := pageOf(t, trained(t, ", folds: 2, target_column: label", func(bright bool, i int) string {
		return cmp.Or(text.If(i == 5, "-500.5"), text.If(bright, "40"), "30")
	}))
	p.Local = true
	const obstacle = "the targets are numbers"
	expect(t, p, get(link("suspects")), 200, "Pooled MAE", "95 % confidence interval", "labelled -500.5", "a&amp;b5.png", obstacle, "!ccuracy")
	expect(t, p, get(link("mistakes")), 200, "Predicted against true values of label", "The largest errors", obstacle, `!id="class-names"`, "!ccuracy")
	expect(t, p, get(link("network")), 200, "true: label 40.0", "!✗", "!examples right")
	if _, err := correctableOf(j); !errors.Is(err, errNumbers) {
		t.Errorf("a correction gets %v", err)
	}
}

func TestMistakesOfTheFolds(t *testing.T) {
	skip.Long(t)
	const onlyTraining = `, exclude: "a&b4?.png,a&b5?.png,wrong*"`
	dir, p, link := foldsPage(t, onlyTraining, "<s>dark", "<s>bright")
	j, err := p.reader.Status(t.Context(), dir)
	must(t, err)
	expect(t, p, get(link("mistakes")), 200, "Results of the folds", "all 40 held-out examples",
		"Accuracy</dt><dd>"+text.Percent(j.CrossValidation.Accuracy), "Confusion matrix", "a&amp;b5.png", "<small>labelled &lt;s&gt;dark")
	_, p, link = foldsPage(t, onlyTraining+`, label_separator: "|"`, "dark", "bright|light")
	expect(t, p, get(link("mistakes")), 200, "✗ missed dark", `data-suggested-words="bright, light"`)
}

func TestAComparisonSaysThatTheDataSetsDiffer(t *testing.T) {
	skip.Long(t)
	const note = "the data sets of these jobs differ"
	a, _, _ := foldsPage(t, "", "dark", "bright")
	b, _, _ := foldsPage(t, "", "night", "day")
	p := ReadOnly(runs.NewFolders(a, b))
	expect(t, p, get("/?"+url.Values{"job": {a, b}}.Encode()), 200, note, "Pooled accuracy")
	expect(t, p, get("/?"+url.Values{"job": {a, a}}.Encode()), 200, "!"+note)
}
