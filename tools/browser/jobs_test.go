package browser

import (
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// patternSet writes small images of some classes. A class has its own bright pixels, under noise of up to 255.
func patternSet(t *testing.T, dir string, images, noise int, classes ...string) string {
	random := rand.New(rand.NewPCG(1, uint64(images)))
	for i := range images {
		img, class := image.NewGray(image.Rect(0, 0, 12, 12)), i%len(classes)
		for k := range img.Pix {
			value := random.IntN(noise)
			if k%len(classes) == class {
				value += 60
			}
			img.Pix[k] = byte(min(value, 255))
		}
		check(t, os.MkdirAll(filepath.Join(dir, classes[class]), 0o755))
		file, err := os.Create(filepath.Join(dir, classes[class], fmt.Sprint(i, ".png")))
		check(t, err)
		check(t, png.Encode(file, img))
		check(t, file.Close())
	}
	return dir
}

// linearModel is the beginning of a job file for a set of patternSet.
func linearModel(name, dir string, outputs int) string {
	return fmt.Sprintf("name: %s\nmodel: {layers: [{type: flatten}, {type: linear, out: %d}]}\ndata: {dir: %q}\nbatch: 16\n", name, outputs, dir)
}

// jobsCluster is a cluster with keys, whose page the user ada has open.
type jobsCluster struct {
	*cluster
	*tab
	t         *testing.T
	keys, set string
	page      string
	worker    *process
}

func (c *jobsCluster) key(name string) string { return "--tls=" + filepath.Join(c.keys, name) }

// asAda runs a command with ada's key.
func (c *jobsCluster) asAda(args ...string) string {
	c.t.Helper()
	return c.run(append(args, c.key("ada"))...)
}

// submitLinear submits a job on the cluster's small set, with some overrides.
func (c *jobsCluster) submitLinear(name string, overrides ...string) string {
	c.t.Helper()
	flags := []string{c.key("ada")}
	for _, override := range overrides {
		flags = append(flags, "--set", override)
	}
	return c.submit(linearModel(name, c.set, 3), flags...)
}

func (c *jobsCluster) open(job string) { c.visit(c.page + "?job=" + job) }

// part runs a part of the test. The parts depend on the jobs of earlier ones, so a failure ends all.
func (c *jobsCluster) part(name string, test func()) {
	outer := c.t
	use := func(t *testing.T) { c.t, c.cluster.t, c.tab.t = t, t, t }
	passed := outer.Run(name, func(t *testing.T) {
		use(t)
		test()
	})
	if use(outer); !passed {
		outer.FailNow()
	}
}

func TestTheLifeOfJobsOnACluster(t *testing.T) {
	t.Parallel()
	c := &jobsCluster{t: t, keys: t.TempDir(), set: patternSet(t, t.TempDir(), 150, 120, "a", "b", "c")}
	command(t, "keys", "init", c.keys)
	command(t, "keys", "add", c.keys, "coordinator", "a")
	command(t, "keys", "add", c.keys, "worker", "lab")
	command(t, "keys", "add", c.keys, "user", "ada", "bob")
	c.cluster = startCluster(t, []string{"a"}, c.key("{id}"))
	eventually(t, func() error {
		if c.page = c.asAda("job", "web", "--link"); !strings.HasPrefix(c.page, "http") {
			return fmt.Errorf("no link: %s", c.page)
		}
		return nil
	})
	c.tab = openBrowser(t, []string{"http://127.0.0.1:"})

	var frail, plain, pooled string
	c.part("a phone shows why a job with a long name waits", func() { frail = c.waitOnAPhone() })
	c.worker = start(t, "env", "CONVOY_FAILPOINT=panic-compute@frail:5", worker, "--threads", "1", "--cache", t.TempDir(), "--addr", c.addr, "--nats", c.nats, c.key("lab"))
	c.part("a failed job offers to resume", func() {
		c.open(frail)
		c.shows("h1", "failed")
		c.want(`[...document.querySelectorAll("#actions button")].map(b => b.id)`, "resume")
	})
	check(t, c.worker.Process.Kill())
	c.worker = c.startWorker(c.key("lab"))
	c.part("a resumed job finishes", func() {
		c.press("#resume", kb.Enter)
		c.shows("h1", "finished")
	})
	c.part("downloads have the bytes of the commands", func() { plain = c.downloadAll() })
	c.part("only the owner's full link downloads", func() { c.refuseOthers(plain) })
	c.part("a stopped job has a digest and no export", c.stopAJob)
	c.part("folds show their progress", c.followFolds)
	c.part("folds count in the duration and the model", func() { pooled = c.finishFolds() })
	c.part("the filter searches what the list shows and keeps ticks", func() { c.filter(plain, pooled) })
	c.part("a sweep says why it stalls and marks its winner", c.stallASweep)
}

// waitOnAPhone submits a job before the cluster has a worker.
func (c *jobsCluster) waitOnAPhone() (id string) {
	id = c.submitLinear("frail-"+strings.Repeat("long", 12), "epochs=2")
	c.do(chromedp.EmulateViewport(360, 740))
	defer c.do(chromedp.EmulateViewport(1280, 900))
	c.visit(c.page)
	c.shows("#queue td.prose", "worker")
	c.picture("queue-phone")
	c.want(`document.querySelector("#queue td.prose").getBoundingClientRect().right <= innerWidth`, "true")
	return id
}

func (c *jobsCluster) downloadAll() (id string) {
	id = c.submitLinear("plain", "epochs=12", "data.validation=0.2", "optimizer.type=adam", "optimizer.lr=0.02", "checkpoint.best=accuracy", "tags=[baseline]")
	c.open(id)
	c.shows("#result h2", "Result after epoch 12 of 12")
	c.shows("#file-commands", "coordinator job model "+id+" -o model.safetensors")
	c.shows("#file-commands", "coordinator model export "+id)
	like := func(kind, ending string, args ...string) {
		c.t.Helper()
		c.downloadsLike(kind, id+ending, append(args, id, "--addr", c.addr, c.key("ada"))...)
	}
	like("model", ".safetensors", "job", "model")
	like("onnx", ".onnx", "model", "export")
	like("onnx-with-preprocessing", "-with-preprocessing.onnx", "model", "export", "--with-preprocessing")
	c.picture("download")
	like("safetensors", "-pytorch.safetensors", "model", "export")
	like("report", "-report.html", "job", "report")
	c.want(`document.querySelector("#file-timm")`, "null") // timm has no such network
	wantText(c.t, c.askForFile(id, "timm"), "409 a folder for timm or Transformers needs one of their networks")

	var s struct{ Best struct{ Epoch int } }
	c.read(&s, "job", "status", id, c.key("ada"))
	c.shows("#result", fmt.Sprintf("The best checkpoint is that of epoch %d, with validation accuracy", s.Best.Epoch))
	c.click(`#checkpoints [value=best]`)
	like("model", "-best.safetensors", "job", "model", "--best")
	like("onnx", "-best.onnx", "model", "export", "--best")
	c.shows("#state", "live")
	c.isSound()
	return id
}

func (c *jobsCluster) refuseOthers(id string) {
	for link, refusal := range map[string]string{
		c.asAda("job", "web", "--link", "--watch-only"): "only for watching",
		c.run("job", "web", "--link", c.key("bob")):     "only the owner",
	} {
		c.visit(link + "?job=" + id)
		c.shows("#result", "Accuracy")
		c.want(`document.querySelector("#files, #to-files")`, "null")
		for _, kind := range []string{"model", "onnx", "report"} {
			answer := c.askForFile(id, kind)
			wantText(c.t, answer, "403 ")
			wantText(c.t, answer, refusal)
		}
	}

	request := c.page + "files?file=report&job=" + id
	other := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `<html><a id="link" href=%q>link</a><form method="post" action=%[1]q><button id="form">form</button></form>`, request)
	}))
	defer other.Close()
	for control, refusal := range map[string]string{"#link": "there is no page", "#form": "refuses cross-origin requests"} {
		c.visit(other.URL)
		c.press(control, kb.Enter)
		c.shows("body", refusal)
	}
}

func (c *jobsCluster) stopAJob() {
	id := c.submit(endless, c.key("ada"))
	c.open(id)
	c.until(`parseInt(document.querySelector("#summary .minor dd")?.textContent) > 0`)
	hasDigest := func(phase string) {
		c.t.Helper()
		c.shows("h1", phase)
		var s status
		c.read(&s, "job", "status", id, c.key("ada"))
		if !regexp.MustCompile("^[0-9a-f]{64}$").MatchString(s.Digest) || strings.Trim(s.Digest, "0") == "" {
			c.t.Errorf("the %s job has the digest %q", phase, s.Digest)
		}
		c.shows("#settings", s.Digest)
		wantText(c.t, c.asAda("job", "status", id), s.Digest)
	}
	c.press("#pause", kb.Enter)
	hasDigest("paused")
	c.downloadsLike("model", id+".safetensors", "job", "model", id, "--addr", c.addr, c.key("ada"))
	c.shows("#file-answer .caution", "The training of this model is unfinished")
	c.want(`document.querySelector("#file-onnx")`, "null")
	wantText(c.t, c.askForFile(id, "onnx"), "409 The training of "+id+" is unfinished")

	c.press("#resume", kb.Enter)
	c.shows("h1", "running")
	c.asAda("job", "cancel", id)
	hasDigest("cancelled")
}

// figure is the script for the value under a heading of a job's progress.
func figure(heading string) string {
	return fmt.Sprintf(`[...document.querySelectorAll("main dt")].find(e => e.textContent == %q)?.nextElementSibling.textContent`, heading)
}

func (c *jobsCluster) followFolds() {
	id := c.submitLinear("slow", "epochs=5000", "data.folds=3")
	defer c.asAda("job", "cancel", id)
	c.open(id)
	c.until(figure("Folds trained") + ` == "0/3"`)
	c.until("parseInt(" + figure("Step of fold 1") + ") > 0")
	c.until("/[0-9]/.test(" + figure("Time left") + ")")
	c.until(`document.querySelector("#summary progress").value > 0`)
	c.shows("#curves h2", "Curves of the folds")
	c.picture("folds")
	c.visit(c.page)
	c.shows("#run-"+id, "Folds trained")
}

func (c *jobsCluster) finishFolds() (id string) {
	id = c.submitLinear("pooled", "epochs=20", "data.folds=3")
	c.open(id)
	c.shows("#result h2", "Result of the folds after epoch 20 of 20")
	var whole, first struct {
		Started time.Time `json:"started"`
	}
	c.read(&whole, "job", "status", id, c.key("ada"))
	c.read(&first, "job", "status", id+"-fold1", c.key("ada"))
	if first.Started.IsZero() || !whole.Started.Equal(first.Started) {
		c.t.Errorf("the job has started at %v, and its first fold at %v", whole.Started, first.Started)
	}
	// The cluster stores no calibration, so the page adds that of the folds, as the commands do.
	c.downloadsLike("model", id+".safetensors", "job", "model", id, "--addr", c.addr, c.key("ada"))
	c.downloadsLike("onnx", id+".onnx", "model", "export", id, "--addr", c.addr, c.key("ada"))
	return id
}

func (c *jobsCluster) filter(plain, pooled string) {
	const listed = `[...document.querySelectorAll("#ended tbody a")].map(a => a.text.split("-")[0])`
	finds := func(filter, names string) {
		c.t.Helper()
		c.value(`document.querySelector("[name=where]").value = ""`)
		c.press("[name=where]", filter+kb.Enter)
		c.until(fmt.Sprintf("String(%s.sort()) == %q", listed, names))
	}
	c.visit(c.page)
	c.press("#row-"+plain+" input", " ")
	finds("cancelled", "lenet,slow")
	finds("Adam", "plain")
	finds("lenet-relu cancelled", "lenet")
	finds("baseline", "plain")
	finds("accuracy>80%, epochs=20", "pooled")
	c.press("#row-"+pooled+" input", " ")
	c.shows("#compare", "Compare the 2 ticked jobs")
	finds("finished", "frail,plain,pooled")
	c.want(`document.querySelectorAll("#ended :checked").length`, "2")
	finds("pooled", "pooled")
	c.press("#compare button", kb.Enter)
	c.until(fmt.Sprintf("location.search == %q", "?job="+plain+"&job="+pooled))

	c.visit(c.page + "jobs?sort=accuracy") // jobs without an accuracy come last
	c.until(listed + `.slice(0, 3).sort() == "frail,plain,pooled"`)
}

func (c *jobsCluster) stallASweep() {
	blocker := c.submit(endless, c.key("ada")) // it keeps the only worker busy
	file := jobFile(c.t, linearModel("search", c.set, 3)+"epochs: 2\nsweep: {method: grid, parameters: {optimizer.lr: [0.01, 0.1]}}\n")
	id := c.asAda("job", "sweep", file)
	var sweep struct {
		Trials []struct{ Job string }
		Winner struct{ Job string }
	}
	c.read(&sweep, "job", "sweep", "status", id, c.key("ada"))
	paused := sweep.Trials[1].Job
	c.asAda("job", "pause", paused)
	c.visit(c.page + "sweep?sweep=" + id)
	c.shows("#obstacles", sweep.Trials[0].Job+": wait")
	c.asAda("job", "cancel", blocker)
	c.shows("#trial-"+sweep.Trials[0].Job, "finished")
	c.shows("#obstacles", paused+": paused. The sweep cannot end until")
	c.shows("#trial-"+paused+" .badge", "paused")
	c.until(`document.querySelectorAll("#obstacles a").length == 1`)
	c.picture("sweep-stalled")

	c.asAda("job", "resume", paused)
	c.shows("h1", "finished")
	c.read(&sweep, "job", "sweep", "status", id, c.key("ada"))
	c.want(`[...document.querySelectorAll("#trials tr")].filter(r => r.innerText.includes("winner")).map(r => r.id)`, "trial-"+sweep.Winner.Job)
	c.want(`document.querySelector("#obstacles")`, "null")
}
