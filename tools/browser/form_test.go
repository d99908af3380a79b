package browser

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
)

// noisySet writes a folder with this name and two classes, whose images are bright above or below.
func noisySet(t *testing.T, name string, images int) (dir string) {
	dir, random := filepath.Join(t.TempDir(), name), rand.New(rand.NewPCG(uint64(images), 1))
	for i := range images {
		content := []byte("P5 16 16 255\n")
		for k := range 16 * 16 {
			content = append(content, byte(random.IntN(128)+100*((i+k/128)%2)))
		}
		folder := filepath.Join(dir, []string{"above", "below"}[i%2])
		check(t, os.MkdirAll(folder, 0o700))
		check(t, os.WriteFile(filepath.Join(folder, fmt.Sprint(i, ".pgm")), content, 0o600))
	}
	return dir
}

const linearJob = "model: {layers: [{type: flatten}, {type: linear, out: 2}]}\nbatch: 8\nepochs: 1\n"

// typeText appends text to the form's job file, as a keyboard does.
func (b *tab) typeText(text string) {
	b.t.Helper()
	b.until(`byID("file")`)
	b.value("file.selectionStart = file.value.length")
	b.press("#file", text)
}

// showsText waits until the form's job file ends with a text.
func (b *tab) showsText(end string) {
	b.t.Helper()
	b.until(fmt.Sprintf(`byID("file")?.value.endsWith(%q)`, end))
}

// formUser is a user of a cluster with keys, whose coordinator has no pretrained weights.
type formUser struct {
	*tab
	t       *testing.T
	cluster *cluster
	keys    string // the folder
	page    string // the user's link
}

func (u formUser) key(name string) string { return "--tls=" + filepath.Join(u.keys, name) }

func (u formUser) link(name string, flags ...string) string {
	return u.cluster.run(append([]string{"job", "web", "--link", u.key(name)}, flags...)...)
}

func TestTheFormOfAClusterWithKeys(t *testing.T) {
	t.Parallel()
	u := formUser{t: t, keys: t.TempDir()}
	command(t, "keys", "init", u.keys)
	command(t, "keys", "add", u.keys, "coordinator", "a")
	command(t, "keys", "add", u.keys, "user", "ada", "bob")
	u.cluster = startCluster(t, []string{"a"}, u.key("a"))
	submit := func(user, dir string, flags ...string) string {
		return u.cluster.submit(linearJob, append(flags, "--data", dir, u.key(user))...)
	}
	cars := noisySet(t, "cars", 60)
	pets := submit("ada", noisySet(t, "pets", 50), "--validation", "0.2")
	boats := submit("ada", noisySet(t, "boats", 40), "--folds", "2")
	submit("ada", noisySet(t, "ants", 20), "--folds", "2")
	submit("ada", cars)
	submit("ada", cars, "--folds", "3")
	apes := submit("bob", noisySet(t, "apes", 30))
	u.page = u.link("ada")
	browser := openBrowser(t, []string{"http://" + u.cluster.pages["a"]})

	run := func(name string, test func(formUser)) {
		t.Run(name, func(t *testing.T) {
			own := u
			own.t, own.tab, own.cluster = t, &tab{t, browser.ctx}, new(*u.cluster)
			own.cluster.t = t
			test(own)
		})
	}
	run("offers only what the user can submit", func(u formUser) { u.offersOnlyTheUsable(apes) })
	run("finds a data set by its name after a job with folds", formUser.findsSetsByName)
	run("repeats a job as it is typed", func(u formUser) { u.repeatsAsTyped(pets, boats) })
	run("writes a chosen data set into the text", formUser.writesTheChoice)
	run("gives advice that fits the form", formUser.advisesInItsTerms)
	run("keeps the text after a refused upload and a reload", formUser.keepsTextThroughRefusals)
	run("leads back from a refused action", func(u formUser) { u.leadsBackFromRefusal(pets) })
	run("says that a link has expired and keeps the text", formUser.outlivesItsLink)
	run("says that a link was revoked", formUser.learnsOfRevocation)
	run("keeps the text without its coordinator", formUser.outlivesItsCoordinator)
}

// submittedData has the part of a job's recipe that describes its data set.
type submittedData struct {
	Name, Manifest   string
	Train, Val, Test int
	Folds            int
}

func (u formUser) dataOf(job string) (data submittedData, file string) {
	u.t.Helper()
	var s struct {
		JobFile string `json:"job_file"`
		Recipe  struct{ Data submittedData }
	}
	u.cluster.read(&s, "job", "status", job, u.key("ada"))
	return s.Recipe.Data, s.JobFile
}

// send presses the button, and returns the data set and the file of the new job.
func (u formUser) send() (submittedData, string) {
	u.t.Helper()
	u.click("#send")
	u.until(`root.dataset.view == "" || !byID("refusal").hidden`)
	if refusal := u.value(`byID("refusal")?.textContent ?? ""`); refusal != "" {
		u.t.Fatalf("the form refuses\n%s\nwith: %s", u.value("file.value"), refusal)
	}
	return u.dataOf(u.value(`new URLSearchParams(location.search).get("job")`))
}

func (u formUser) fill(text string) {
	u.t.Helper()
	u.visit(u.page + "submit")
	u.value(fmt.Sprintf("file.value = %q", text))
}

func (u formUser) offersOnlyTheUsable(othersJob string) {
	u.visit(u.page + "submit")
	u.want(`[...sets.options].map(option => option.value)`, ",digits,ants,boats,cars,pets")
	u.want(`[...starters.querySelectorAll("a")].map(a => a.id)`, "effort,digits")
	u.shows("#starters", "coordinator job web")
	u.isSound()
	for starter, want := range map[string]string{"effort": "cars", "digits": "digits"} {
		u.visit(u.page + "submit?" + starter + "=1")
		if got, _ := u.send(); !strings.HasPrefix(got.Name, want) {
			u.t.Errorf("the starter %s trains on %s, want %s", starter, got.Name, want)
		}
	}
	u.visit(u.page + "submit?job=" + othersJob)
	u.shows("#unusable", "belongs to another user")
	u.click("#send")
	u.shows("#refusal", `"apes" belongs to another user`)
}

func (u formUser) findsSetsByName() {
	for keys, want := range map[string]submittedData{
		"data: cars":                           {Name: "cars", Train: 54, Test: 6},
		"data: {name: cars, folds: 3}":         {Name: "cars", Train: 60, Folds: 3},
		"data: {name: boats, validation: 0.5}": {Name: "boats", Train: 18, Val: 18, Test: 4},
		"data: boats":                          {Name: "boats", Train: 36, Test: 4}, // it is stored only in folds
	} {
		u.fill(linearJob + keys)
		inForm, _ := u.send()
		if byCommand, _ := u.dataOf(u.cluster.submit(linearJob+keys, u.key("ada"))); byCommand != inForm {
			u.t.Errorf("%s: the form takes %+v, and the command %+v", keys, inForm, byCommand)
		}
		if inForm.Manifest = ""; inForm != want {
			u.t.Errorf("%s: %+v, want %+v", keys, inForm, want)
		}
	}
	u.visit(u.page + "submit")
	u.want(`[...sets.options].map(option => option.value)`, ",digits,ants,boats,cars,pets")
}

func (u formUser) repeatsAsTyped(withValidation, withFolds string) {
	edit := func(job, pattern, replacement string) {
		u.t.Helper()
		u.visit(u.page + "?job=" + job)
		u.click("#again")
		u.until(`byID("file")`)
		u.value(fmt.Sprintf("file.value = file.value.replace(%s, %q)", pattern, replacement))
	}
	original, _ := u.dataOf(withValidation)
	edit(withValidation, "/seed: 1/", "seed: 2")
	if got, _ := u.send(); got != original {
		u.t.Errorf("with another seed: %+v, want %+v", got, original)
	}
	edit(withValidation, "/name: pets/", "name: cars")
	if got, file := u.send(); got.Name != "cars" || got.Train+got.Val+got.Test != 60 || got.Val == 0 || strings.Contains(file, "pets") {
		u.t.Errorf("with the name cars: %+v\n%s", got, file)
	}
	edit(withValidation, `/ *validation: .*\n/`, "")
	if got, file := u.send(); got.Val != 0 || got.Train != original.Train+original.Val || strings.Contains(file, "validation") {
		u.t.Errorf("without validation: %+v\n%s", got, file)
	}
	edit(withValidation, "/validation: 0.2/", "validation: 0.4")
	if got, _ := u.send(); got.Val != 18 || got.Test != original.Test {
		u.t.Errorf("with twice the validation: %+v, before %+v", got, original)
	}
	edit(withFolds, `/ *folds: .*\n/`, "")
	if got, _ := u.send(); got.Folds != 0 || got.Test == 0 {
		u.t.Errorf("without folds: %+v", got)
	}
	edit(withValidation, "/dir: .*/", "dir: other")
	u.click("#send")
	u.shows("#refusal", "reads no folders")
}

func (u formUser) writesTheChoice() {
	u.visit(u.page + "submit")
	for typed, want := range map[string]string{
		"data: pets # mine\nepochs: 1": "data: cars # mine\nepochs: 1",
		"epochs: 1\n":                  "epochs: 1\ndata: cars\n",
		"data:\nepochs: 1":             "data: cars\nepochs: 1",
		"name: a\ndata:\n  name: 'pets'\n  dir: /p\n  folds: 2\n": "name: a\ndata:\n  name: cars\n  folds: 2\n",
		"data:\n   dir: /p\nname: a\n":                            "data:\n   name: cars\nname: a\n",
		"model: {name: a}\ndata: {dir: p, folds: 2}":              "model: {name: a}\ndata: {name: cars,  folds: 2}",
		`{"epochs": 1, "data": {"name": "pets", "dir": "/p"}}`:    `{"epochs": 1, "data": {"name": cars}}`,
	} {
		u.value(fmt.Sprintf(`file.value = %q, sets.value = "cars", sets.dispatchEvent(new Event("change"))`, typed))
		u.want("file.value", want)
		u.want("sets.value", "cars")
	}
	u.value(`file.select()`)
	u.do(chromedp.Focus(chromedp.CSS("#file")))
	u.do(chromedp.KeyEvent("data: pets"))
	u.want("sets.value", "pets")
	u.do(chromedp.Reload())
	u.click("#discard")
	u.showsText("lr: 0.2\n")
}

func (u formUser) advisesInItsTerms() {
	for text, want := range map[string]string{
		"model: {name: lenet, weights: mine.pt}\ndata: digits":      "coordinator job submit",
		linearJob + "data: {name: ants, folds: 2, validation: 0.5}": "leave out data.validation or data.folds",
		"model: resnet18\ndata: cars":                               "coordinator job web",
	} {
		u.fill(text)
		u.click("#send")
		u.shows("#refusal", want)
		u.want(`/ in Go| --[a-z]/.test(byID("refusal").textContent)`, "false")
	}
	if status := u.cluster.run("cluster", "status", u.key("ada")); strings.Contains(status, "http://") || !strings.Contains(status, "job web --link") {
		u.t.Errorf("cluster status offers a URL that is refused:\n%s", status)
	}
}

func (u formUser) keepsTextThroughRefusals() {
	u.visit(u.page + "submit?digits=1")
	u.typeText("# typed")
	large := filepath.Join(u.t.TempDir(), "large.yaml")
	check(u.t, os.WriteFile(large, make([]byte, 1<<20), 0o600))
	for file, refusal := range map[string]string{jobFile(u.t, "epochs: many"): "job.yaml:1", large: "large.yaml is too large"} {
		u.do(chromedp.SetUploadFiles("#job-upload", []string{file}))
		u.shows("#send", "Submit "+filepath.Base(file))
		u.click("#send")
		u.shows("#refusal", refusal)
		u.showsText("# typed")
	}
	u.do(chromedp.SetUploadFiles("#job-upload", []string{large}))
	u.typeText(" on")
	u.want(`send.textContent`, "Submit") // the text counts again
	u.do(chromedp.Reload())
	u.showsText("# typed on")
	u.shows("#restored", "typed earlier")

	u.send()
	u.value("history.back()")
	u.showsText("# typed on")
	u.visit(u.page + "jobs")
	u.visit(u.page + "submit?digits=1")
	u.showsText("lr: 0.2\n")
}

func (u formUser) leadsBackFromRefusal(job string) {
	u.visit(u.page + "?job=" + job)
	u.value("freeze('', ''), byID('pause').disabled = false") // so the button outlasts the job
	u.cluster.run("job", "cancel", job, "--yes", u.key("ada"))
	u.click("#pause")
	u.shows("#problem", "cannot be paused")
	u.click("#back")
	u.shows("h1", job)
}

// hasStopped checks that a page whose link is refused has given up its stream and its timer.
func (b *tab) hasStopped(why string) {
	b.t.Helper()
	b.shows("#connection", why)
	b.shows("#connection", "coordinator job web --link")
	b.want(`over && stream.readyState == EventSource.CLOSED && !document.querySelector("main a[href]")`, "true")
	b.want(`(before => (connect(), stream == before))(stream)`, "true")
}

func (u formUser) outlivesItsLink() {
	for seconds, loaded := 3, false; !loaded; seconds *= 2 { // a slow machine needs a longer link
		u.visit(u.link("ada", "--valid", fmt.Sprint(seconds, "s")) + "submit")
		u.until(`typeof proberFor == "undefined" || prober`) // the page or its worker was refused, or both have arrived
		loaded = u.value(`typeof prober`) == "object"
	}
	u.typeText("# before the end")
	u.hasStopped("the link expired")
	u.shows("#connection", "Your text is kept")
	u.typeText(" and after")

	fresh := u.secondTab()
	fresh.visit(u.page + "submit")
	fresh.showsText("# before the end and after")
	fresh.visit(u.link("bob") + "submit")
	fresh.showsText("lr: 0.2\n")
}

func (u formUser) learnsOfRevocation() {
	u.visit(u.link("bob") + "jobs")
	u.shows("#state", "live")
	u.cluster.run("keys", "revoke", u.keys, "bob")
	u.hasStopped("was revoked")
}

func (u formUser) outlivesItsCoordinator() {
	address := u.page + "submit?effort=1"
	u.visit(address)
	u.shows("#state", "live")
	u.typeText("# alone")
	check(u.t, u.cluster.coordinators["a"].Process.Kill())
	u.click("#send")
	u.shows("#refusal", "has not answered")
	u.shows("#connection", "does not answer")
	u.showsText("# alone")
	u.want("location", address)
}
