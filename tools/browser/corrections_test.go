package browser

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/cdp"
	"github.com/chromedp/cdproto/input"
	"github.com/chromedp/cdproto/page"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// secondTab opens another tab of the same browser.
func (b *tab) secondTab() *tab {
	b.t.Helper()
	ctx, closeTab := chromedp.NewContext(b.ctx)
	b.t.Cleanup(closeTab)
	check(b.t, chromedp.Do(ctx))
	return &tab{b.t, ctx}
}

func (b *tab) click(selector string) {
	b.t.Helper()
	b.do(chromedp.Click(chromedp.CSS(selector)))
}

// keys presses keys as a keyboard does. chromedp.KeyEvent also types a letter whose key the page has handled.
func (b *tab) keys(keys string) {
	b.t.Helper()
	for _, key := range keys {
		events := kb.Encode(key)
		if len(events) == 3 { // down, character and up
			events[0].Text = events[1].Text
		}
		b.send(input.DispatchKeyEvent, *events[0])
		b.send(input.DispatchKeyEvent, *events[len(events)-1])
	}
}

// review is a user who corrects the suspects of a run.
type review struct {
	*tab
	table string
	next  map[string]string // the label that each decided file must have in the next run; "" if it is left out
}

// decided waits until the dialog shows a state, and notes the label that its photo should have.
func (r review) decided(state, label string) {
	r.t.Helper()
	r.shows("#review-state", state)
	r.shows("#review-saving", "Saved")
	r.next[r.text("#review-file")] = label
}

func (b *tab) text(selector string) string {
	b.t.Helper()
	return b.value(fmt.Sprintf("document.querySelector(%q).textContent", selector))
}

func (r review) accepted() {
	r.t.Helper()
	suggested := r.text("#review-suggested")
	r.decided("changed to "+suggested, suggested)
}

const (
	acrossClass, downClass, plainClass = "<s>across", "=down", "plain"
	mislabelled                        = 70 // more than a page
)

// stripedSet has three classes. Some photos with stripes are in the folder of the other direction.
func stripedSet(t *testing.T, dir string) {
	for i := range 10 * mislabelled {
		across, class := i%2 == 0, downClass
		if wrong := i < mislabelled; across != wrong {
			class = acrossClass
		}
		stripes(t, filepath.Join(dir, class, fmt.Sprint(i, ".png")), across, 8, 8, 150+i%100)
	}
	for i := range 40 {
		stripes(t, filepath.Join(dir, plainClass, fmt.Sprint("p", i, ".png")), true, 8, 2, 1+i)
	}
}

// trainInFolds returns the label with which each file was trained.
func trainInFolds(t *testing.T, set, out string) map[string]string {
	const file = "model: {layers: [{type: flatten}, {type: linear, out: 3}]}\nbatch: 32\nepochs: 3\n"
	command(t, "train", "--job", jobFile(t, file), "--data", set, "--resize", "8", "--folds", "2", "--set", "data.copies=ignore", "--threads", "1", "--out", out)
	content, err := os.ReadFile(filepath.Join(out, "held-out.json"))
	check(t, err)
	var held struct {
		Classes  []string
		Examples []struct {
			File   string
			Labels []int
		}
	}
	check(t, json.Unmarshal(content, &held))
	labels := map[string]string{}
	for _, e := range held.Examples {
		labels[e.File] = held.Classes[e.Labels[0]]
	}
	return labels
}

func TestCorrectingSuspects(t *testing.T) {
	t.Parallel()
	set, runs := filepath.Join(t.TempDir(), "set"), t.TempDir()
	stripedSet(t, set)
	want := trainInFolds(t, set, filepath.Join(runs, "first"))
	server := start(t, coordinator, "job", "web", runs, "--http", "127.0.0.1:0")
	link, view := server.link(), "suspects?job="+url.QueryEscape(filepath.Join(runs, "first"))
	r := review{openBrowser(t, []string{link[:strings.LastIndex(link, ":")]}), filepath.Join(set, "convoy-corrections.csv"), map[string]string{}}
	r.visit(link + view)
	r.shows("#corrections", "0 corrections")
	r.isSound()
	r.do(chromedp.EmulateViewport(1366, 650)) // what a browser leaves of a screen of 1366 × 768
	r.until(`document.querySelector("#suspects figure small")?.getBoundingClientRect().bottom < innerHeight`)
	r.do(chromedp.EmulateReset())

	r.byMouse()
	r.do(chromedp.Reload())
	r.shows("#corrections", "4 corrections")
	r.shows("#suspects figure:nth-child(3)", "left out")
	r.byKeyboard()
	r.besideASecondTab(link + view)
	r.acrossPages()
	r.withoutWriting()

	r.visit(regexp.MustCompile(`watch only: (\S+)`).FindStringSubmatch(server.output())[1] + view)
	r.click("#suspects figure:nth-child(20) button")
	r.shows("#review-obstacle", "only for watching")
	r.keys("x")
	r.until(`document.querySelector("#review-decide").hidden`)

	maps.Copy(want, r.next)
	maps.DeleteFunc(want, func(_, label string) bool { return label == "" })
	got := trainInFolds(t, set, filepath.Join(runs, "second"))
	if len(r.next) != 12 || !maps.Equal(got, want) {
		t.Errorf("the next run has %d images, want %d", len(got), len(want))
		for _, file := range slices.Sorted(maps.Keys(r.next)) {
			t.Logf("%s has the label %q, want %q", file, got[file], r.next[file])
		}
	}
}

func (r review) byMouse() {
	r.click("#suspects figure button")
	r.shows("#review-place", "Photo 1 of ")
	r.click("#review-accept")
	r.accepted()
	r.click("#review-next")
	r.click("#review-change")
	r.click("#chooser-list > :last-child")
	r.decided("changed to "+plainClass, plainClass)
	r.click("#review-next")
	r.click("#review-exclude")
	r.decided("left out", "")
	r.click("#review-next")
	r.click("#review-keep")
	r.decided("label kept", r.text("#review-given"))
	r.click("#review-close")
}

func (r review) byKeyboard() {
	r.press("#suspects figure:nth-child(5) button", kb.Enter)
	for range 4 {
		r.keys("a")
		r.accepted()
		r.keys(kb.ArrowRight)
	}
	r.keys("x")
	r.shows("#review-state", "left out")
	r.keys("u")
	r.shows("#review-state", "not checked")
	r.keys(kb.ArrowRight + "cxak" + kb.Escape) // in the search field, letters decide nothing
	r.want(`document.activeElement.id`, "review-change")
	r.shows("#review-state", "not checked")
	r.keys("cLAI" + kb.Enter)
	r.decided("changed to "+plainClass, plainClass)
	r.keys(kb.Escape)
	r.until(`document.activeElement.matches("#suspects figure:nth-child(10) button")`)
}

// besideASecondTab leaves a search half typed while another tab decides.
func (r review) besideASecondTab(link string) {
	r.keys(kb.Enter + kb.ArrowRight + "cpl")
	second := review{r.secondTab(), r.table, r.next}
	second.visit(link)
	second.shows("#corrections", "9 corrections")
	second.press("#suspects figure:nth-child(12) button", kb.Enter)
	second.keys("a")
	second.accepted()
	r.send(page.BringToFront, cdp.Empty{})
	r.shows("#suspects figure:nth-child(12)", "changed to")
	r.want(`[document.querySelector("#review").open, document.activeElement.value]`, "true,pl")
	r.keys(kb.Enter)
	r.decided("changed to "+plainClass, plainClass)
	r.keys(kb.Escape)
	r.shows("#corrections", "11 corrections")
}

func (r review) acrossPages() {
	r.press("#suspects figure:last-child button", kb.Enter)
	r.shows("#review-place", "Photo 48 of ")
	r.keys(kb.ArrowRight)
	r.shows("#review-place", "Photo 49 of ")
	r.keys("a")
	r.accepted()
	r.keys(kb.ArrowLeft)
	r.shows("#review-place", "Photo 48 of ")
}

// withoutWriting decides while a folder has the name of the table's lock, so that nothing can be written.
func (r review) withoutWriting() {
	lock := filepath.Join(filepath.Dir(r.table), "."+filepath.Base(r.table)+".lock")
	check(r.t, os.Mkdir(lock, 0o700))
	r.keys("a")
	r.shows("#review-failure", "cannot be written")
	r.shows("#review-state", "not saved")
	r.want(`document.querySelector("#review-saving").textContent`, "")
	r.keys(kb.Escape)
	r.shows("#suspects figure:last-child", "not saved")
	check(r.t, os.Remove(lock))
}

// The page of `train` itself corrects mistakes. Here an image has several of many classes.
func TestCorrectingSeveralLabelsDuringTraining(t *testing.T) {
	t.Parallel()
	set, table := t.TempDir(), "file,label\n"
	for i := range 50 {
		stripes(t, filepath.Join(set, fmt.Sprint(i, ".png")), i%2 == 0, 8, 8, 100+i)
		var classes []string
		for k := range 20 {
			classes = append(classes, fmt.Sprintf("tag%03d", 20*i+k))
		}
		table += fmt.Sprintf("%d.png,%s\n", i, strings.Join(classes, "|"))
	}
	check(t, os.WriteFile(filepath.Join(set, "metadata.csv"), []byte(table), 0o600))
	file := jobFile(t, "model: {layers: [{type: flatten}, {type: linear, out: 1000}]}\nbatch: 8\nepochs: 10000\nsimulate_compute_ms: 100\n")
	link := start(t, coordinator, "train", "--job", file, "--data", set, "--label-separator", "|", "--threads", "1",
		"--out", filepath.Join(t.TempDir(), "run"), "--http", "127.0.0.1:0").link()
	b := openBrowser(t, []string{link})
	b.visit(link)
	b.press(`#tabs [href^=mistakes]`, kb.Enter)
	b.shows("#corrections", "0 corrections")
	b.press("#mistakes button", kb.Enter)
	given := strings.Split(b.text("#review-given"), ", ")
	added := "tag999"
	if slices.Contains(given, added) {
		added = "tag000"
	}
	b.keys("c")
	b.want(`document.querySelector("#chooser-list").children.length`, "1000")
	b.keys(added + kb.Enter)
	b.click(`#chooser-list [aria-checked="true"][id$="1"]`)
	b.keys(kb.Enter)
	b.shows("#review-saving", "Saved")
	want := append(slices.Delete(given, 1, 2), added)
	slices.Sort(want)
	content, err := os.ReadFile(filepath.Join(set, "convoy-corrections.csv"))
	check(t, err)
	if row := b.text("#review-file") + "," + strings.Join(want, "|") + ",,"; !strings.Contains(string(content), row) {
		t.Errorf("the table is\n%swant the row\n%s", content, row)
	}
}
