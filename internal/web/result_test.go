package web

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/text"
	"convoy/kernels"
)

// bodyOf returns a run's report, without its styles and scripts.
func bodyOf(t *testing.T, dir string, calibrated *scoring.Network) string {
	t.Helper()
	content, err := Report(t.Context(), runs.NewFolders(dir), dir, false, calibrated)
	must(t, err)
	_, body, _ := strings.Cut(string(content), "</script>")
	return body
}

func wantInOrder(t *testing.T, page string, parts ...string) {
	t.Helper()
	for i, part := range parts {
		var found bool
		if _, page, found = strings.Cut(page, part); !found {
			t.Fatalf("%q does not follow %q", part, parts[:i])
		}
	}
}

// evaluated returns what `model eval` prints for a file of a run.
func evaluated(t *testing.T, dir, file string) *evaluate.Evaluation {
	t.Helper()
	network, err := scoring.Open(filepath.Join(dir, file))
	must(t, err)
	pool := kernels.NewPool(1)
	defer pool.Close()
	e, err := evaluate.Evaluator{Pool: pool}.Evaluate(t.Context(), evaluate.Model{Network: network, Run: runs.Open(dir)}, evaluate.Options{Split: data.Test})
	must(t, err)
	return e
}

// rendered returns the markup of an evaluation's sensitivity and specificity.
func rendered(e *evaluate.Evaluation) (parts []string) {
	for _, rate := range e.Detection().Each() {
		parts = append(parts, capitalised(rate.Name)+"</dt><dd>"+strings.Replace(rate.Estimate(), "(", "<small>(", 1))
	}
	return parts
}

func TestTheAnswerPrecedesTheCurves(t *testing.T) {
	dir := trained(t, "", darkOrBright)
	cautions := []cautions.Caution{{Weight: notice.Caution, Text: "a mild doubt"}, {Weight: notice.Grave, Text: "a leak"}}
	content, err := ResultReport(t.Context(), runs.NewFolders(dir), dir, cautions, 1)
	must(t, err)
	accuracy := "Accuracy</dt><dd>" + text.Percent(evaluated(t, dir, rundir.Model).Accuracy()) + " <small>("
	head := []string{"Network <b>lenet-relu", "Data <b>tiny, 2 classes, 40 training examples", "all 10 test examples", accuracy, "Validation accuracy: "}
	tail := []string{"Confusion matrix <small>all 10 test examples", `id="curves"`, "Images/s"}
	wantInOrder(t, string(content), slices.Concat(head, []string{"a leak", "a mild doubt"}, tail)...)
	live := expect(t, ReadOnly(runs.NewFolders(dir)), get("/?job="+url.QueryEscape(dir)), 200)
	wantInOrder(t, live, append(head, tail...)...)
	for _, page := range []string{string(content), live} {
		if figures, matrices := strings.Count(page, "ccuracy</dt>"), strings.Count(page, "Confusion matrix"); figures != 2 || matrices != 1 {
			t.Errorf("%d accuracies and %d matrices, want the plain and the balanced accuracy, and one matrix", figures, matrices)
		}
	}
}

func TestARegressionGivesItsErrorOnce(t *testing.T) {
	skip.Long(t)
	dir := trained(t, ", target_column: label", func(bright bool, _ int) string { return cmp.Or(text.If(bright, "40"), "30.5") })
	mae := targetFigures(evaluated(t, dir, rundir.Model).ByTarget[0])[0]
	above, _, _ := strings.Cut(bodyOf(t, dir, nil), `id="curves"`)
	wantInOrder(t, above, "Mean absolute error (MAE)</dt><dd>"+mae.Value, mae.Note, "R²</dt>", "Predicted against true values", "The largest errors")
	if n := strings.Count(above, ">"+mae.Value); n != 1 {
		t.Errorf("the MAE occurs %d times above the curves", n)
	}
}

// withThreshold gives a run a calibrated file with a threshold.
func withThreshold(t *testing.T, dir string, threshold float64) *scoring.Network {
	network, err := scoring.Open(filepath.Join(dir, rundir.Model))
	must(t, err)
	network.SetThreshold(threshold)
	content, _, err := network.Export(scoring.Safetensors)
	must(t, err)
	path := filepath.Join(dir, rundir.Calibrated)
	must(t, os.WriteFile(path, content, 0o666))
	network, err = scoring.Open(path)
	must(t, err)
	return network
}

func TestViewsBeginWithTheThresholdOfTheModel(t *testing.T) {
	skip.Long(t)
	dir := retrained(t, trained(t, "", darkOrBright), 1, "positive=<s>bright", "optimizer.lr=1e-4", "epochs=1")
	own := rendered(evaluated(t, dir, rundir.Model))
	body := bodyOf(t, dir, nil)
	wantInOrder(t, body, append(own, "Accuracy</dt>", "ROC curve of &lt;s&gt;bright", "no threshold: the more probable class")...)
	if strings.Contains(body, `id="threshold"`) {
		t.Error("a run without a calibrated file has a threshold")
	}

	// One of two extreme thresholds changes the answers.
	file := withThreshold(t, dir, 0.0001)
	if slices.Equal(rendered(evaluated(t, dir, rundir.Calibrated)), own) {
		file = withThreshold(t, dir, 0.9999)
	}
	atThreshold, rule := rendered(evaluated(t, dir, rundir.Calibrated)), "&lt;s&gt;bright if its probability is above"
	ofRun := slices.Concat([]string{"Result at the threshold", rule}, atThreshold, []string{"answers the more probable class"}, own, []string{`class="threshold`, "the threshold: " + rule})
	wantInOrder(t, bodyOf(t, dir, nil), ofRun...)
	wantInOrder(t, expect(t, ReadOnly(runs.NewFolders(dir)), get("/?job="+url.QueryEscape(dir)), 200, "!<s>"), ofRun...)
	wantInOrder(t, bodyOf(t, dir, file), ofRun...)
}

func TestViewsOfAModelCautionOnce(t *testing.T) {
	skip.Long(t)
	dir := retrained(t, trained(t, "", darkOrBright), 1, "positive=<s>bright")
	other := retrained(t, dir, 1, "epochs=1")
	must(t, os.Rename(withThreshold(t, other, 0.2).File, filepath.Join(dir, rundir.Calibrated)))
	p := ReadOnly(runs.NewFolders(dir))
	pages := map[string]string{"report": bodyOf(t, dir, nil)}
	for _, view := range []string{"", "mistakes", "network", "photo"} {
		pages["/"+view] = expect(t, p, get("/"+view+"?job="+url.QueryEscape(dir)), 200)
	}
	for name, page := range pages {
		if n := strings.Count(page, "belongs to other weights"); n != 1 || strings.Contains(page, `id="threshold"`) {
			t.Errorf("%s mentions the stale calibration %d times, or shows its threshold", name, n)
		}
	}
}

func TestListsAndComparisonsNameTheirResults(t *testing.T) {
	skip.Long(t)
	first := retrained(t, trained(t, "", darkOrBright), 1, "positive=<s>bright")
	second := retrained(t, first, 1, "epochs=1")
	numbers := trained(t, ", target_column: label", func(bright bool, _ int) string { return cmp.Or(text.If(bright, "40"), "30.5") })
	p := ReadOnly(runs.NewFolders(first, second, numbers))
	expect(t, p, get("/jobs"), 200, ">Model</a>", ">lenet-relu", ">Result</a>", "<td>MAE ", "<td>accuracy ", "test sensitivity ", "!>Accuracy</a>")
	link := "/?" + url.Values{"job": {first, second}}.Encode()
	expect(t, p, get(link), 200, "Test sensitivity<td>", "Validation specificity<td>", `"axis">epoch<`, `data-values="1,`, "!<s>")
	expect(t, p, get(link+"&x=step"), 200, `"axis">training step<`, `data-values="5,`)
}
