package browser

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

const (
	markup  = "<s><img src=x>"
	endless = "model: lenet-relu\ndata: digits\nepochs: 1000\nsimulate_compute_ms: 100\n"
)

// tinyJob returns a job file for a few images whose classes have markup in their names. One
// test image is in the wrong folder.
func tinyJob(t *testing.T) string {
	dir := t.TempDir()
	for i := range 32 {
		img, class := image.NewGray(image.Rect(0, 0, 28, 28)), i%2
		for k := range img.Pix {
			img.Pix[k] = uint8(k * (1 + 6*class) * (i + 1))
		}
		var content bytes.Buffer
		check(t, png.Encode(&content, img))
		folder, name := filepath.Join(dir, []string{"train", "test"}[i/16], fmt.Sprint(markup, class)), fmt.Sprint(i, ".png")
		if i == 30 {
			folder, name = filepath.Join(dir, "test", markup+"1"), markup+"mislabelled.png"
		}
		check(t, os.MkdirAll(folder, 0o700))
		check(t, os.WriteFile(filepath.Join(folder, name), content.Bytes(), 0o600))
	}
	return fmt.Sprintf("model: lenet-relu\ndata: {name: tiny, dir: %q}\nbatch: 8\noptimizer: {lr: 0.01}\nnotes: %q\n", dir, markup)
}

// status is a part of the API's JobStatus.
type status struct {
	Phase, Digest              string
	Epoch, Epochs, Step, Steps int
	TrainLoss                  float64 `json:"train_loss"`
	EpochLoss                  float64 `json:"epoch_train_loss"`
	TestLoss                   float64 `json:"test_loss"`
	TestAccuracy               float64 `json:"test_accuracy"`
	ImagesPerSecond            float64 `json:"images_per_second"`
}

func (c *cluster) status(id string) (s status) {
	c.t.Helper()
	c.read(&s, "job", "status", id)
	return s
}

// press types keys into an element.
func (b *tab) press(selector, keys string) {
	b.t.Helper()
	b.until(fmt.Sprintf("document.querySelector(%q)", selector))
	b.value(fmt.Sprintf("document.querySelector(%q).focus()", selector))
	b.do(chromedp.KeyEvent(keys))
}

func (b *tab) want(expression, want string) {
	b.t.Helper()
	if got := b.value(expression); got != want {
		b.t.Errorf("at %s: %s is %q, want %q", b.value("location"), expression, got, want)
	}
}

// showsResult compares a job's view with its status.
func (b *tab) showsResult(s status) {
	b.t.Helper()
	b.shows("h1", "finished")
	b.shows("#settings", s.Digest)
	b.shows("#result .headline dd", fmt.Sprintf("%.2f %%", 100*s.TestAccuracy))
	b.shows("#result #confusion", "Confusion matrix")
	b.want(`[...document.querySelectorAll("#summary dd")].slice(0, 4).map(d => d.textContent)`,
		fmt.Sprintf("%.4f,%d/%d,%d/%d,%.0f", s.EpochLoss, s.Epoch, s.Epochs, s.Step, s.Steps, s.ImagesPerSecond))
	b.shows("#epochs tr:last-child", fmt.Sprintf("%d\t%.2f %%\t", s.Epochs, 100*s.TestAccuracy))
	b.shows("#epochs tr:last-child", fmt.Sprintf("\t%.4f\t", s.TestLoss))
	b.press(".chart", kb.ArrowLeft)
	b.shows("#readout", fmt.Sprintf("at step %d ", s.Steps-s.Epochs))
	b.want(fmt.Sprintf(`document.querySelector("#readout b").textContent == %.4g`, s.TrainLoss), "true")
}

// isSound checks what holds for every view.
func (b *tab) isSound() {
	b.t.Helper()
	b.want(`document.querySelector("s, #problem")?.outerHTML`, "undefined")
	b.want(`document.documentElement.scrollWidth - document.documentElement.clientWidth`, "0")
	b.want(`[...document.querySelectorAll("input:not([type=hidden]), select, textarea")].filter(e => !e.labels.length && !e.ariaLabel)`, "")
	b.until(`[...document.images].every(i => i.naturalWidth && i.alt)`)
}

// story is a cluster with a finished job, and a phone that shows its page.
type story struct {
	*cluster
	*tab
	t              *testing.T
	page, finished string
}

func TestPage(t *testing.T) {
	t.Parallel()
	c := startCluster(t, []string{"a"})
	page := c.pageLink("a")
	s := story{cluster: c, tab: openBrowser(t, []string{page, "file:"}), t: t, page: page}
	s.do(chromedp.EmulateViewport(360, 740))
	s.finished = c.submit(tinyJob(t), "--set", "epochs=40")
	s.visit(page + "?job=" + s.finished)
	s.shows("#state", "live")
	c.startWorker("--id", "w")
	s.shows("h1", "finished")
	s.showsResult(c.status(s.finished))

	s.readViews(s.runAgain())
	running := s.submitByKeyboard()
	s.typeDuringUpdates()
	s.stopByKeyboard(running)
	s.readReport()
}

// runAgain submits the finished job with a change, on the data set that the cluster holds.
func (s story) runAgain() (id string) {
	s.press("#again", kb.Enter)
	s.shows("h1", "New job")
	s.isSound()
	s.value(`file.value = file.value.replace("epochs: 40", "epochs: 2")`)
	s.press("#send", kb.Enter)
	s.shows("#summary", "/2\n")
	return s.value(`new URLSearchParams(location.search).get("job")`)
}

func (s story) readViews(other string) {
	see := func(path, selector, text string) {
		s.t.Helper()
		s.visit(s.page + path + s.finished)
		s.shows(selector, text)
		s.isSound()
	}
	see("?job=", "#notes", markup)
	see("log?job=", "#log", "finished")
	see("?job="+other+"&job=", "#differences", "epochs\t2\t40")
	s.shows("#paired", "16 test images in tiny")
	s.press("[name=x]", kb.ArrowDown)
	s.shows(".axis", "seconds")

	see("ledger?job=", "#ledger", "100 of 120 steps")
	s.press("[name=from]", "117"+kb.Enter)
	s.shows("#ledger tbody tr:first-child", "117\t40\ttraining")

	s.readMistakes()

	see("network?job=", "#samples", markup)
	right := s.status(s.finished).TestAccuracy * 16 // the samples are all test examples
	s.shows("#samples", fmt.Sprintf("step 120 %.0f of 16", right))
	s.press("[name=sample]", kb.ArrowRight)
	s.press("[name=layer]", kb.ArrowDown)
	s.shows("#maps p", "layer 1")
	s.shows("#maps p", "test example 1,")

	s.dropPhotos()
}

// dropPhotos compares the page's answer for a dropped file with that of `model predict`.
func (s story) dropPhotos() {
	dir := s.t.TempDir()
	photo, broken := filepath.Join(dir, markup+".pgm"), filepath.Join(dir, "broken.png")
	check(s.t, os.WriteFile(photo, []byte("P5 60 40 255\n"+strings.Repeat("\x10\x80\xf0", 800)), 0o600))
	check(s.t, os.WriteFile(broken, []byte("no image"), 0o600))
	var want []struct {
		Predictions []struct {
			Name        string
			Probability float64
		}
	}
	s.read(&want, "model", "predict", s.finished, photo)
	best, second := want[0].Predictions[0], want[0].Predictions[1]

	s.press(`#tabs [href^=photo]`, kb.Enter)
	s.shows("#zone", "Drop a photo")
	s.dropFile(photo)
	s.shows("#asked", markup+".pgm")
	s.shows("#answer figcaption", best.Name)
	s.want(fmt.Sprintf(`document.querySelector("#answer progress").value == %v`, best.Probability), "true")
	s.isSound()

	s.value("shownParts.length = 0, connect()") // a new stream sends the empty view again
	s.until("shownParts.length > 0")
	s.press(`#answer [aria-pressed="false"]`, kb.Enter)
	s.shows("#answer figcaption", second.Name)
	s.want("document.activeElement.ariaPressed", "true")

	s.do(chromedp.SetUploadFiles("#upload", []string{broken}))
	s.shows("#asked", "broken.png: this is a text file")
	s.want(`byID("answer").childElementCount`, "0")
}

// readMistakes compares the confusion matrix with the job's accuracy. The file's name has come from the
// client that submitted the job.
func (s story) readMistakes() {
	s.press(`#tabs [href^=mistakes]`, kb.Enter)
	s.shows("#examined", "step 120 all 16 test examples")
	s.shows("#confusion", markup+"1")
	s.shows("#mistakes figure", markup+"mislabelled.png")
	s.want(`[...document.querySelectorAll("#confusion .right")].reduce((sum, cell) => sum + +cell.innerText, 0) / 16`,
		fmt.Sprint(s.status(s.finished).TestAccuracy))
	s.want(`getComputedStyle(document.querySelector("#confusion .wrong")).backgroundColor == "rgba(0, 0, 0, 0)"`, "false")
	s.isSound()
}

func (s story) submitByKeyboard() (id string) {
	s.visit(s.page + "submit")
	s.value(fmt.Sprintf("file.value = %q", endless+"seed: x"))
	s.press("#file", kb.Tab+kb.Tab+kb.Tab+kb.Enter)
	s.shows("#refusal", "job file:5")
	s.want("file.value", endless+"seed: x")
	s.value("file.selectionStart = file.value.length")
	s.press("#file", kb.Backspace+"2"+kb.Tab+kb.Tab+kb.Tab+kb.Enter)
	s.shows("#timing", "Compute")
	s.isSound()
	return s.value(`new URLSearchParams(location.search).get("job")`)
}

// typeDuringUpdates also checks that the queue goes by priority, not by submission.
func (s story) typeDuringUpdates() {
	s.visit(s.page)
	s.press("#row-"+s.finished+" input", " ")
	s.press("[name=where]", "epochs>")
	later, sooner := s.submit(endless+"priority: -2"), s.submit(endless+"priority: -1")
	s.until(fmt.Sprintf(`[...document.querySelectorAll("#queue a")].map(a => a.text) == %q`, sooner+","+later))
	s.do(chromedp.KeyEvent("10" + kb.Enter))
	s.shows("#ended h2", "Matching jobs 1")
	s.want(`document.activeElement.value + " " + document.querySelector("#ended :checked").value`, "epochs>10 "+s.finished)
	s.isSound()
}

func (s story) stopByKeyboard(id string) {
	s.press("#run-"+id+" a", kb.Enter)
	s.press("#pause", kb.Enter)
	s.press("#resume", kb.Enter)
	s.shows("#pause", "Pause")
	s.press("#cancel", kb.Enter)
	s.shows(":focus", "Keep it")
	s.run("job", "note", id, "an update")
	s.shows("#notes", "an update")
	s.do(chromedp.KeyEvent(kb.Tab + kb.Enter))
	s.shows("h1", "cancelled")
	if phase := s.status(id).Phase; phase != "cancelled" {
		s.t.Errorf("the job is %s, want cancelled", phase)
	}
}

func (s story) readReport() {
	file := filepath.Join(s.t.TempDir(), "run.html")
	s.run("job", "report", s.finished, "-o", file)
	s.showsReport(file)
	s.showsResult(s.status(s.finished))
	s.shows("#ledger", "the last 100 of 120")
}

func (b *tab) showsReport(file string) {
	b.t.Helper()
	b.visit("file://" + file)
	b.shows("#samples", markup)
	b.shows("#log", "test accuracy")
	b.want(`document.querySelectorAll(".chart").length + " " + document.querySelectorAll("main a[href]").length`, "5 0")
	b.shows("#confusion", markup)
	b.shows("#roc", "ROC curves")
	b.want(`document.querySelector(".chart").querySelectorAll("polyline").length`, "2")
	b.isSound()
}

// The run is interrupted, because one that ends by itself could do so before the browser is there.
func TestThePageOfARunShowsItsEnd(t *testing.T) {
	t.Parallel()
	dir, address := filepath.Join(t.TempDir(), "run"), reserve(t)
	b := openBrowser(t, []string{"http://" + address, "file:"})
	file := jobFile(t, tinyJob(t)+"epochs: 10000\nsimulate_compute_ms: 100\n")
	train := start(t, coordinator, "train", "--job", file, "--out", dir, "--web", "--http", address)
	b.visit(train.link())
	b.shows("#epochs", "the best is")
	b.press(`#tabs [href^=network]`, kb.Enter)
	b.shows("#samples", "at step")
	b.shows("#state", "live")
	check(t, train.Process.Signal(os.Interrupt))
	_ = train.Wait() // its exit code says that it was interrupted
	b.shows("#over", "The run is over")
	b.shows("h1", "paused")
	b.until(`!document.querySelector("main a[href], main :is(input, select):enabled")`)
	step := strings.TrimSpace(b.value(`document.querySelector("#summary .minor dd").textContent`))
	b.shows("#samples", "at step "+step[:strings.Index(step, "/")]+" ")

	report := filepath.Join(t.TempDir(), "run.html")
	command(t, "job", "report", dir, "-o", report)
	b.showsReport(report)
	b.shows("#summary", step)
}
