package web

import (
	"cmp"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"convoy/api"
	"convoy/data"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/formats/corrections"
	"convoy/internal/formats/rundir"
	"convoy/internal/notice"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/internal/text"
	"convoy/job"
	"convoy/train"
)

func darkOrBright(bright bool, _ int) string {
	return "<s>" + cmp.Or(text.If(bright, "bright"), "dark")
}

// examinedWithin returns the report of a run, whose network may compute only one example.
func examinedWithin(t *testing.T, dir string) *examination {
	t.Helper()
	r, err := newReport(t.Context(), runs.NewFolders(dir), dir)
	must(t, err)
	must(t, r.load(t.Context(), false, nil))
	r.examine(t.Context(), false, effort{1, 1 << 30, 1, 1})
	if r.Mistakes.Note != "" {
		t.Fatal(r.Mistakes.Note)
	}
	return r.Mistakes.Examination
}

func scoresFile(t *testing.T, dir, split string) string {
	job, err := rundir.OnlyJob(dir)
	must(t, err)
	return rundir.Scores(job, split)
}

func TestTheReportOfAResult(t *testing.T) {
	dir := trained(t, "", darkOrBright)
	must(t, runs.WriteJSONFile(filepath.Join(dir, rundir.Notes), notice.List{notice.Notef("a", "a <s>note")}))
	content, err := ResultReport(t.Context(), runs.NewFolders(dir), dir, []cautions.Caution{{Weight: notice.Grave, Text: "a <s>leak"}}, 1)
	must(t, err)
	_, body, _ := strings.Cut(string(content), "</script>")
	for _, want := range []string{
		"Grave warning:</b> a &lt;s&gt;leak", "Training and validation loss", "all 10 validation examples", "Confusion matrix",
		"wrong&amp;41.png", "<li>a &lt;s&gt;note", "Found</dt><dd>60<", "10 validation, 10 test", "images.csv",
	} {
		if !strings.Contains(body, want) {
			t.Errorf("the report lacks %q", want)
		}
	}
	if found := regexp.MustCompile(`<s>|(src|href)="[^d#].*`).FindString(body); found != "" {
		t.Errorf("the report has %.80q", found)
	}
	wantInOrder(t, body, "ROC curves", "<polyline", "Positive class", "</svg> &lt;s&gt;dark<td>")

	if x := examinedWithin(t, dir); x.Examples != 10 {
		t.Errorf("the kept scores gave %d examples, want all 10", x.Examples)
	}
	for damage, scores := range map[string][]byte{"other": make([]byte, 10*2*4), "too few": make([]byte, 7)} {
		must(t, os.WriteFile(scoresFile(t, dir, data.Val), scores, 0o666))
		if x := examinedWithin(t, dir); x.Examples != 1 || x.Of != 10 {
			t.Errorf("%s scores gave %d of %d examples, want a sample of 1", damage, x.Examples, x.Of)
		}
	}
}

func TestKeptScoresServeAllKindsOfRuns(t *testing.T) {
	skip.Long(t)
	for name, dir := range map[string]string{
		"labels":  trained(t, `, label_separator: "|"`, func(bright bool, _ int) string { return cmp.Or(text.If(bright, "bright|light"), "dark") }),
		"numbers": trained(t, ", target_column: label", func(bright bool, _ int) string { return cmp.Or(text.If(bright, "40"), "30.5") }),
		"views":   retrained(t, trained(t, "", darkOrBright), 3, "evaluation.flip=true", "label_smoothing=0.1"),
	} {
		if x := examinedWithin(t, dir); x.Examples != 10 {
			t.Errorf("%s: %d examples, want all 10", name, x.Examples)
		}
	}
}

// retrained trains a run's job again with other settings.
func retrained(t *testing.T, dir string, workers int, overrides ...string) string {
	recorded, err := os.ReadFile(filepath.Join(dir, rundir.JobFile))
	must(t, err)
	file, err := job.Parse(recorded, "job file", overrides...)
	must(t, err)
	out := filepath.Join(t.TempDir(), "run")
	_, err = train.Run(t.Context(), file, train.Options{Dir: out, Workers: workers})
	must(t, err)
	return out
}

func TestTheEffortAfterTrainingFollowsTheWork(t *testing.T) {
	j := newFake(t, "lenet-relu").job("a", api.Phase_PHASE_FINISHED, 0)
	r, err := job.ParseRecipe([]byte(j.Recipe))
	must(t, err)
	r.Epochs, j.Epoch = 1000, 1000
	j.Recipe = string(r.Canonical())
	alone, err := afterTraining(j, 1)
	must(t, err)
	j.WorkersUsed = map[string]uint64{"a": 1, "b": 1}
	shared, err := afterTraining(j, 1)
	must(t, err)
	j.Epoch = 1
	stopped, err := afterTraining(j, 1)
	must(t, err)
	if shared.macs != alone.macs/2 || stopped.macs >= shared.macs || stopped.most >= shared.most {
		t.Errorf("one worker: %v, two: %v, stopped early: %v", alone, shared, stopped)
	}
}

func TestAPairedTestOfTwoRuns(t *testing.T) {
	skip.Long(t)
	good := trained(t, "", darkOrBright)
	poor := retrained(t, good, 1, "optimizer.lr=1e-9", "epochs=1")
	j, err := runs.Open(poor).Status(t.Context())
	must(t, err)
	link := "/?" + url.Values{"job": {poor, good}}.Encode()
	lost := "0 images gained, " + text.Grouped(10-int(10*j.TestAccuracy+0.5)) + " lost"
	expect(t, ReadOnly(runs.NewFolders(good, poor)), get(link), 200, "10 test images in", lost, "McNemar", "--data FOLDER")
	must(t, os.Remove(scoresFile(t, poor, data.Test)))
	expect(t, ReadOnly(runs.NewFolders(good, poor)), get(link), 200, lost)
}

func TestCorrectionsCountInTheResultAndInAComparison(t *testing.T) {
	skip.Long(t)
	good := trained(t, "", darkOrBright)
	same := retrained(t, good, 1, "seed=2")
	j, err := runs.Open(good).Status(t.Context())
	must(t, err)
	source, err := sourceOf(j)
	must(t, err)
	reader, result, pair := runs.NewFolders(good, same), "/?"+url.Values{"job": {good}}.Encode(), "/?"+url.Values{"job": {good, same}}.Encode()
	local := localPage(reader)
	expect(t, local, get(pair), 200, "10 of 10 right")

	table := "file,label,exclude\na&b50.png," + darkOrBright(true, 0) + ",\na&b51.png,,yes\n"
	must(t, os.WriteFile(filepath.Join(source.Dir, corrections.FileName), []byte(table), 0o666))
	expect(t, local, get(pair), 200, "9 of 10 test images", "8 of 9 right", "!10 of 10 right")
	expect(t, local, get(result), 200, "all 9 test examples, with the corrections since the run", "88.89")
	expect(t, ReadOnly(reader), get(pair), 200, "10 of 10 right") // a cluster's page reads no folder

	after := retrained(t, good, 1, "data.corrections="+filepath.Join(source.Dir, corrections.FileName))
	expect(t, localPage(runs.NewFolders(good, after)), get("/?"+url.Values{"job": {good, after}}.Encode()), 200, "8 of 9 right")
}

func TestFoldsFromBeforeAndAfterACorrectionArePaired(t *testing.T) {
	skip.Long(t)
	before := newLocalRun(t, "", "dark", "bright")
	must(t, os.WriteFile(before.table(), []byte("file,label\na&b5.png,bright\n"), 0o666))
	after := retrained(t, before.dir, 1, "data.corrections="+before.table())
	reader, link := runs.NewFolders(before.dir, after), "/?"+url.Values{"job": {before.dir, after}}.Encode()
	expect(t, localPage(reader), get(link), 200, "right: ", "!There is no paired test")
}

func TestAComparisonOfFoldsWithOtherLabels(t *testing.T) {
	before, _, _ := foldsPage(t, "", "dark", "bright")
	after := trained(t, ", folds: 2, validation: none", darkOrBright)
	link := "/?" + url.Values{"job": {before, after}}.Encode()
	body := expect(t, ReadOnly(runs.NewFolders(before, after)), get(link), 200, "different images or labels", "held-out answers of both", "!--data FOLDER")
	if above, _, _ := strings.Cut(body, `id="paired"`); !strings.Contains(above, "With only 10 test examples") {
		t.Errorf("the cautions do not precede the figures:\n%s", above)
	}
}

func TestAPageHandsOverToTheFolder(t *testing.T) {
	dir := trained(t, "", darkOrBright)
	p, next := New(newFake(t, "lenet-relu")), ReadOnly(runs.NewFolders(dir))
	p.OpenOnRun, next.OpenOnRun = true, true
	var titles []string
	updates(t, p, "job=a", func(u update) bool {
		switch titles = append(titles, u.Title); {
		case len(titles) == 1:
			p.HandOver(next, map[string]string{"a": dir})
		case !p.Watched() && !u.Over:
			t.Error("an open page does not count")
		default:
			p.Finish()
		}
		return true
	})
	if last := titles[len(titles)-1]; !strings.HasPrefix(last, dir) {
		t.Errorf("the stream has shown %q", titles)
	}
	expect(t, p, get("/mistakes?job=a"), 200, "Confusion matrix")
}
