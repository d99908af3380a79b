package web

import (
	"bytes"
	"context"
	"fmt"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/data"
	"convoy/internal/apitext"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/text"
	"convoy/job"
	"convoy/train"
)

// trained trains on 60 images that are dark or bright, and returns the run's folder. labels gives
// each its cell in a table. Three validation images, whose files are called "wrong", have the other
// kind's labels. The table's names of classes have markup, and the files' an ampersand.
func trained(t *testing.T, settings string, labels func(bright bool, i int) string) string {
	dir, table := t.TempDir(), "file_name,label,split\n"
	for i := range 60 {
		img, bright := image.NewGray(image.Rect(0, 0, 28, 28)), i%2 == 1
		for k := range img.Pix {
			img.Pix[k] = uint8(k*(i+1)%61 + 190*(i%2))
		}
		name, split := fmt.Sprintf("a&b%d.png", i), []string{"train", "train", "train", "train", "validation", "test"}[i/10]
		if i >= 40 && i < 43 {
			name, bright = fmt.Sprintf("wrong&%d.png", i), !bright
		}
		var content bytes.Buffer
		if err := png.Encode(&content, img); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(filepath.Join(dir, name), content.Bytes(), 0o600); err != nil {
			t.Fatal(err)
		}
		table += fmt.Sprintf("%s,%s,%s\n", name, labels(bright, i), split)
	}
	if err := os.WriteFile(filepath.Join(dir, "metadata.csv"), []byte(table), 0o600); err != nil {
		t.Fatal(err)
	}
	file, err := job.Parse(fmt.Appendf(nil, "model: {name: lenet-relu, init: auto}\ndata: {name: tiny, dir: %q%s}\ninput: {normalize: auto}\nbatch: 8\nepochs: 4\nthresholds: best\n"+
		"optimizer: {lr: 0.02, momentum: 0, clip_norm: 0}\nschedule: constant\n", dir, settings), "job file")
	if err != nil {
		t.Fatal(err)
	}
	out := filepath.Join(t.TempDir(), "run")
	if _, err := train.Run(t.Context(), file, train.Options{Dir: out}); err != nil {
		t.Fatal(err)
	}
	return out
}

// counting counts the downloads of file names. Each examination has one.
type counting struct {
	runs.Reader
	names int
}

func (c *counting) FileNames(ctx context.Context, d job.Data) ([]byte, error) {
	c.names++
	return c.Reader.FileNames(ctx, d)
}

// pageOf returns the page of a run, its status, and a function that gives the links to its views.
func pageOf(t *testing.T, dir string) (*Page, *api.JobStatus, func(view string) string) {
	reader := &counting{Reader: runs.Open(dir).Reader()}
	j, err := reader.Status(t.Context(), dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if reader.names == 0 || reader.names > 2 {
			t.Errorf("the checkpoint was examined %d times, want at most once for each of its two splits", reader.names)
		}
	})
	v := visit{Query: map[string][]string{}}
	return ReadOnly(reader), j, func(view string) string { return "/" + view + v.With("job", dir) }
}

func TestMistakesOfOneClass(t *testing.T) {
	dir := trained(t, "", func(bright bool, _ int) string { return map[bool]string{false: "<s>dark", true: "<s>bright"}[bright] })
	p, j, link := pageOf(t, dir)
	expect(t, p, get(link("")), 200, "Validation balanced accuracy, %", "Validation macro F1, %", "!mAP", "With only 10 test examples")
	expect(t, p, get(link("suspects")), 200, "The job has no folds", "!Suspect labels", "!Pooled")
	expect(t, p, get(link("mistakes")), 200, "all 10 validation examples", "<dd>"+apitext.Metric(j.Validation, job.MetricAccuracy))
	body := expect(t, p, get(link("mistakes")), 200, "Confusion matrix", "<dt>AUC</dt>", "<small>labelled &lt;s&gt;dark", "!Threshold", "!a&amp;b")
	if n := strings.Count(body, "<code>wrong&amp;4"); n != 3 {
		t.Errorf("%d of the 3 wrong labels are listed in\n%s", n, body)
	}
	// The rows are bright and dark. Two dark images are labelled bright, and one bright image dark.
	if cells := regexp.MustCompile(`class="(right|wrong) shade\d" title="[^"]*">(\d)`).FindAllStringSubmatch(body, -1); len(cells) != 4 ||
		cells[0][2]+cells[1][2]+cells[2][2]+cells[3][2] != "4213" {
		t.Errorf("the matrix has %q, want 4 2 above 1 3", cells)
	}
	report, err := Report(t.Context(), runs.Open(dir).Reader(), dir, false, nil)
	for _, want := range []string{"Confusion matrix", "wrong&amp;41.png", "Learning rate", "Training and validation accuracy", "ROC curves"} {
		if err != nil || !bytes.Contains(report, []byte(want)) || bytes.Contains(report, []byte("<s>")) {
			t.Errorf("the report lacks %q, or has markup: %v", want, err)
		}
	}
}

func TestMistakesOfSeveralLabels(t *testing.T) {
	dir := trained(t, `, label_separator: "|"`, func(bright bool, _ int) string {
		return map[bool]string{false: "<s>dark", true: "bright|light"}[bright]
	})
	p, j, link := pageOf(t, dir)
	leading := apitext.Metric(j.Test(), job.MetricMeanAP)
	expect(t, p, get("/jobs"), 200, "sort=-mean_average_precision", "<td>"+leading, "Validation mAP, %", "!Validation accuracy")
	expect(t, p, get("/jobs?sort=-mean_average_precision"), 200, "<td>"+leading)
	expect(t, p, get(link("")), 200, "all 10 test examples", "mAP</dt><dd>"+leading, "Micro F1", "Average precision", "with mAP ", "!Test accuracy", "!balanced accuracy")
	expect(t, p, get(link("network")), 200, "✓ bright, light")
	recorded := j.Validation
	expect(t, p, get(link("mistakes")), 200, "!Confusion matrix", "Average precision", "✗ missed ", "<code>wrong&amp;4",
		"mAP</dt><dd>"+apitext.Metric(recorded, job.MetricMeanAP), "Macro F1</dt><dd>"+apitext.Metric(recorded, job.MetricMacroF1))
	var thresholds []float64
	for row, err := range runs.Open(dir).Rows(t.Context(), 0) {
		if err != nil {
			t.Fatal(err)
		}
		if row.Validation {
			thresholds = scoring.Probabilities(row.Measured.Thresholds)
		}
	}
	if !slices.ContainsFunc(thresholds, func(p float64) bool { return p != 0.5 }) {
		t.Fatal("thresholds of one half show nothing")
	}
	for _, threshold := range thresholds {
		expect(t, p, get(link("mistakes")), 200, "<td>"+text.Percent(threshold)+"\n    </tr>")
	}
}

func TestAMatrixOfManyClassesShowsTheConfusedOnes(t *testing.T) {
	counts, names := make(scoring.Confusion, 1000), scoring.ClassNamesOf(data.Manifest{Classes: 1000})
	for class := range counts {
		counts[class] = map[int]int{class: 50}
	}
	if m := matrixOf(counts, names); m != nil {
		t.Errorf("without a mistake: %+v", m)
	}
	for class := range counts {
		counts[class][class^1], counts[class][(class+500)%1000] = class+2, 1
	}
	m := matrixOf(counts, names)
	first := m.Rows[0]
	if len(m.Rows) != maxMatrix || !m.Part || first.Name != "980" || first.Cells[0].Examples != 50 || first.Cells[1].Examples != 982 || first.Cells[maxMatrix].Examples != 1 {
		t.Errorf("%d rows, the first of which is %+v", len(m.Rows), first)
	}
}

func TestAnEffortBoundsTheExamples(t *testing.T) {
	large := data.Manifest{Test: 50_000, Classes: 1000}
	for range 500 {
		large.Shards = append(large.Shards, data.Shard{Split: data.Test, Bytes: 4 << 20})
	}
	for name, c := range map[string]struct {
		m    data.Manifest
		macs float64
		want int
	}{
		"all":        {data.Manifest{Test: 300, Classes: 5}, 1e9, 300},
		"arithmetic": {data.Manifest{Test: 3000, Classes: 5}, 2e9, 500},
		"count":      {data.Manifest{Test: 50_000, Classes: 5}, 1, maxExamined},
		"answers":    {data.Manifest{Test: 9000, Classes: 960, Target: job.TargetSeveral}, 1, maxAnswers / 1000},
		"shards":     {large, 1, 256},
		"huge":       {large, 1e13, 1},
	} {
		if got := atRest.examples(c.m, data.Test, c.macs); got != c.want {
			t.Errorf("%s: %d examples, want %d", name, got, c.want)
		}
	}
}

func TestOnlyABusyProcessRationsMistakes(t *testing.T) {
	skip.Long(t)
	p, _, link := pageOf(t, trained(t, "", func(bright bool, _ int) string { return fmt.Sprint(bright) }))
	p.painter.examinationsPaid = time.Now().Add(2 * maxCredit)
	expect(t, p, get(link("mistakes")), 200, "The mistakes will follow")
	idle := ReadOnly(p.reader)
	idle.Dedicate()
	idle.painter.examinationsPaid = p.painter.examinationsPaid
	expect(t, idle, get(link("mistakes")), 200, "Confusion matrix")
}
