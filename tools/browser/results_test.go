package browser

import (
	"encoding/json"
	"flag"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

var pictures = flag.String("pictures", "", "`folder` for screenshots of the views whose layout the tests check")

// picture saves a screenshot if -pictures asks for it.
func (b *tab) picture(name string) {
	b.t.Helper()
	if *pictures != "" {
		check(b.t, os.WriteFile(filepath.Join(*pictures, name+".png"), b.do(chromedp.CaptureScreenshot()), 0o644))
	}
}

// runFolders is `job web` on a folder of runs.
type runFolders struct {
	*tab
	dir, page string
}

// train trains a linear model, and returns its folder.
func (r runFolders) train(name, set string, outputs int, flags ...string) string {
	r.t.Helper()
	out := filepath.Join(r.dir, name)
	command(r.t, append([]string{"train", "--job", jobFile(r.t, linearModel(name, set, outputs)), "--threads", "1", "--out", out}, flags...)...)
	return out
}

func (r runFolders) open(view, run string) { r.visit(r.page + view + "?job=" + url.QueryEscape(run)) }

func TestTheResultsOfLocalRuns(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	command(t, "train", "--job", jobFile(t, linearModel("digits", patternSet(t, t.TempDir(), 400, 250, strings.Split("0123456789", "")...), 10)),
		"--epochs", "3", "--threads", "1", "--out", filepath.Join(dir, "digits"))
	page := start(t, coordinator, "job", "web", dir, "--http", "127.0.0.1:0").link()
	b := openBrowser(t, []string{page})
	for name, test := range map[string]func(runFolders){
		"a projector shows the whole confusion matrix": runFolders.project,
		"a phone shows a readable ROC picture":         runFolders.readOnAPhone,
		"a regression spells out its errors":           runFolders.readErrors,
		"folds count in duration and cautions":         runFolders.readFolds,
		"the count of suspect labels is fresh":         runFolders.keepALabel,
	} {
		t.Run(name, func(t *testing.T) {
			r := runFolders{&tab{t, b.ctx}, dir, page}
			r.do(chromedp.EmulateViewport(1024, 768))
			test(r)
		})
	}
}

func (r runFolders) project() {
	const projects = `document.documentElement.classList.contains("projector")`
	names := strings.Fields("airplane automobile bird cat deer dog frog horse ship truck")
	named := r.train("named", patternSet(r.t, r.t.TempDir(), 400, 250, names...), len(names), "--epochs", "3")
	for _, name := range names {
		names = append(names, "small "+name)
	}
	twenty := r.train("twenty", patternSet(r.t, r.t.TempDir(), 600, 250, names...), len(names), "--epochs", "3")
	for run, writing := range map[string]string{filepath.Join(r.dir, "digits"): "horizontal-tb", named: "vertical-rl", twenty: "vertical-rl"} {
		r.open("", run)
		r.shows("#confusion", "Confusion matrix")
		r.want(`getComputedStyle(document.querySelector(".matrix thead span")).writingMode`, writing)
		const hiddenWidth = `(s => s.scrollWidth - s.clientWidth)(document.querySelector("#confusion .scroll"))`
		r.want(hiddenWidth, "0")
		r.picture("result-" + filepath.Base(run))

		r.value(`window.loaded = true, location.hash = "projector"`)
		r.until(projects + " && window.loaded")
		r.picture("projector-" + filepath.Base(run))
		r.want(hiddenWidth, "0")
		r.want(`(m => m.right <= innerWidth && m.bottom <= innerHeight)(document.querySelector(".matrix").getBoundingClientRect())`, "true")
		r.value("history.back()")
		r.until("!" + projects + " && window.loaded")
	}
}

func (r runFolders) readOnAPhone() {
	r.do(chromedp.EmulateViewport(360, 740))
	r.open("mistakes", filepath.Join(r.dir, "digits"))
	r.shows("#roc", "The same, enlarged")
	r.value(`byID("roc").scrollIntoView()`)
	r.picture("roc-phone")
	r.want(`[...document.querySelectorAll("#roc figure > svg")].map(s => s.clientWidth > 220 && s.getBoundingClientRect().right < innerWidth)`, "true,true")
	r.want(`document.querySelectorAll("#roc polyline").length`, "20")
	r.want(`(s => s.scrollWidth - s.clientWidth)(document.querySelector("#confusion .scroll"))`, "0")
	r.isSound()
	r.open("", filepath.Join(r.dir, "digits"))
	r.shows("#confusion", "Confusion matrix")
	r.value(`byID("confusion").scrollIntoView()`)
	r.picture("result-phone")
	r.isSound()
}

func (r runFolders) readErrors() {
	set, table := patternSet(r.t, r.t.TempDir(), 100, 120, "few", "many"), "file,count\n"
	for i := range 100 {
		table += fmt.Sprintf("%s/%d.png,%d\n", []string{"few", "many"}[i%2], i, 100+500*(i%2)+i)
	}
	check(r.t, os.WriteFile(filepath.Join(set, "labels.csv"), []byte(table), 0o600))
	run := r.train("counts", set, 1, "--epochs", "3", "--lr", "0.001", "--set", "data.target_column=count")
	r.open("", run)
	r.shows("#parity", "Predicted against true values")
	r.shows("#result .headline dt", "Mean absolute error (MAE)")
	r.shows("#result dt", "Root mean square error (RMSE)")
	r.picture("regression")
	r.open("mistakes", run)
	r.shows("#mistakes figure", "count: ")
	r.picture("regression-mistakes")
	r.want(`[...document.querySelectorAll("#mistakes figure")].filter(f => {
		const [, size, side, predicted, truth] = f.innerText.match(/count: ([\d.]+) too (low|high)\s+predicted (\S+)\s+true (\S+)/);
		return Math.abs(predicted - truth - (side == "high" ? size : -size)) > 1.5;
	}).length`, "0")
}

// readFolds has a test split beside the folds. The network cannot tell its rare class from another one.
func (r runFolders) readFolds() {
	set := r.t.TempDir()
	classes := append(strings.Split(strings.Repeat("ab", 6), ""), "rare")
	for split, images := range map[string]int{"train": 130, "test": 65} {
		for i := range images {
			class := classes[i%len(classes)]
			stripes(r.t, filepath.Join(set, split, class, fmt.Sprint(i, ".png")), class == "a", 8, 8, 200+i%7)
		}
	}
	run := r.train("folds", set, 3, "--epochs", "20", "--folds", "2", "--set", "data.copies=ignore")
	r.open("", run)
	r.shows("#result .caution", "For the pooled examples, the network never predicts")
	r.want(`[...document.querySelectorAll("#result .caution")].map(c => c.innerText).filter(t => t.includes("never predicts")).map(t => t.match(/pooled|test/))`, "pooled,test")
	r.picture("folds-result")

	var s struct {
		Started time.Time `json:"started"`
	}
	check(r.t, json.Unmarshal([]byte(command(r.t, "job", "status", run, "-o", "json")), &s))
	ledgers, err := filepath.Glob(filepath.Join(run, "jobs", "*-fold1", "ledger"))
	check(r.t, err)
	if fold, err := os.Stat(ledgers[0]); err != nil || s.Started.IsZero() || s.Started.After(fold.ModTime()) {
		r.t.Errorf("the run has started at %v, after its first fold has ended (error: %v)", s.Started, err)
	}
	r.downloadsLike("model", "folds.safetensors", "job", "model", run)
	r.downloadsLike("onnx-with-preprocessing", "folds-with-preprocessing.onnx", "model", "export", run, "--with-preprocessing")
	r.downloadsLike("report", "folds-report.html", "job", "report", run)
	r.shows("#file-commands", "coordinator model export "+run)
}

func (r runFolders) keepALabel() {
	set := r.t.TempDir()
	for i := range 100 {
		class := map[bool]string{true: "across", false: "down"}[i%2 == 0 != (i < 6)]
		stripes(r.t, filepath.Join(set, class, fmt.Sprint(i, ".png")), i%2 == 0, 8, 8, 150+i)
	}
	run := r.train("suspects", set, 2, "--epochs", "3", "--folds", "2", "--set", "data.copies=ignore")
	r.open("suspects", run)
	r.shows("#corrections", "0 corrections")
	before, err := strconv.Atoi(r.value(figure("Suspect labels")))
	check(r.t, err)
	first := r.value(`document.querySelector("#suspects figure").id`)
	r.press("#suspects figure button", kb.Enter)
	r.keys("k")
	r.until(fmt.Sprintf("%s == %d", figure("Suspect labels"), before-1))
	r.want(`document.querySelector("#suspects figure").id`, first)
	r.open("", run)
	r.until(fmt.Sprintf("%s == %d", figure("Suspect labels"), before-1))
}
