package browser

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// localRuns are runs on one folder, whose first images are in the wrong class, and the page that shows them.
type localRuns struct {
	*tab
	t               *testing.T
	set, runs, page string
}

func (l localRuns) train(name string, flags ...string) (dir string) {
	dir = filepath.Join(l.runs, name)
	command(l.t, append([]string{"train", "--job", jobFile(l.t, linearJob), "--data", l.set, "--threads", "1", "--out", dir}, flags...)...)
	return dir
}

func TestCorrectionsOfLocalRuns(t *testing.T) {
	t.Parallel()
	l := localRuns{t: t, set: noisySet(t, "photos", 120), runs: t.TempDir()}
	for i := 0; i < 24; i += 2 {
		file := fmt.Sprint(i, ".pgm")
		check(t, os.Rename(filepath.Join(l.set, "above", file), filepath.Join(l.set, "below", file)))
	}
	good, poor := l.train("good", "--folds", "2", "--epochs", "3"), l.train("poor", "--folds", "2", "--lr", "1e-9")
	tested, untrained := l.train("tested", "--epochs", "3"), l.train("untrained", "--lr", "1e-9")
	l.page = start(t, coordinator, "job", "web", l.runs, "--http", "127.0.0.1:0").link()
	browser := openBrowser(t, []string{l.page})
	run := func(name string, test func(localRuns)) {
		t.Run(name, func(t *testing.T) {
			own := l
			own.t, own.tab = t, &tab{t, browser.ctx}
			test(own)
		})
	}
	run("undo reverts only the last decision", func(l localRuns) { l.undoesOneStep(good) })
	run("a decision about a moved photo is refused", func(l localRuns) { l.refusesMovedPhotos(good) })
	run("the comparison of folds agrees with the command", func(l localRuns) { l.comparesFolds(good, poor, tested) })
	run("the comparison uses corrected test labels", func(l localRuns) { l.comparesTests(tested, untrained) })
	run("advice on a photo names a command", func(l localRuns) { l.advisesOnPhotos(tested) })
}

func (l localRuns) openSuspect(run string, number int) {
	l.t.Helper()
	l.visit(l.page + "suspects?job=" + url.QueryEscape(run))
	l.shows("#corrections", "correction")
	l.press(fmt.Sprintf("#suspects figure:nth-child(%d) button", number), kb.Enter)
}

func (l localRuns) undoesOneStep(run string) {
	l.openSuspect(run, 1)
	for _, step := range [][2]string{
		{"k", "label kept"},
		{"aa", "changed to"},
		{"x", "left out"},
		{"u", "changed to"},
		{"u", "label kept"},
		{"u", "not checked"},
	} {
		l.keys(step[0])
		l.shows("#review-state", step[1])
		l.shows("#review-saving", "Saved")
	}
	l.shows("#corrections", "0 corrections")
}

func (l localRuns) refusesMovedPhotos(run string) {
	l.openSuspect(run, 1)
	photo := filepath.Join(l.set, l.text("#review-file"))
	check(l.t, os.Rename(photo, photo+".moved.pgm"))
	l.keys("a")
	l.shows("#review-failure", "has been moved")
	l.shows("#review-state", "not saved")
	l.shows("#corrections", "0 corrections")
	check(l.t, os.Rename(photo+".moved.pgm", photo))
}

// comparedByCommand is a part of the JSON of `model compare`.
type comparedByCommand struct {
	Conclusion             string
	Examples, Gained, Lost int
}

// agreesWithCommand checks the page's paired test of two runs, the older one first.
func (l localRuns) agreesWithCommand(older, newer string) (c comparedByCommand) {
	l.t.Helper()
	check(l.t, json.Unmarshal([]byte(command(l.t, "model", "compare", older, newer, "--threads", "1", "-o", "json")), &c))
	l.visit(l.page + "?" + url.Values{"job": {newer, older}}.Encode())
	l.shows("#paired b", c.Conclusion)
	l.shows("#paired", fmt.Sprintf("gained, %d lost", c.Lost))
	return c
}

func (l localRuns) comparesFolds(good, poor, withoutFolds string) {
	before := l.agreesWithCommand(good, poor)
	l.openSuspect(good, 1)
	for range 10 {
		l.keys("a")
		l.shows("#review-state", "changed to")
		l.keys(kb.ArrowRight)
	}
	if after := l.agreesWithCommand(good, poor); after.Lost-after.Gained <= before.Lost-before.Gained {
		l.t.Errorf("the corrections do not count: %+v before, and %+v after", before, after)
	}
	l.agreesWithCommand(good, withoutFolds)
	l.agreesWithCommand(poor, l.train("corrected", "--folds", "2", "--epochs", "3"))
}

func (l localRuns) comparesTests(older, newer string) {
	table := filepath.Join(l.set, "convoy-corrections.csv")
	check(l.t, os.RemoveAll(table))
	before := l.agreesWithCommand(older, newer)
	rows := "file,label\n" // give each image the other class
	for class, other := range map[string]string{"above": "below", "below": "above"} {
		files, err := os.ReadDir(filepath.Join(l.set, class))
		check(l.t, err)
		for _, file := range files {
			rows += class + "/" + file.Name() + "," + other + "\n"
		}
	}
	check(l.t, os.WriteFile(table, []byte(rows), 0o600))
	if after := l.agreesWithCommand(older, newer); before.Lost == before.Gained || after.Lost != before.Gained || after.Gained != before.Lost {
		l.t.Errorf("with opposite labels, gains and losses must swap: %+v before, and %+v after", before, after)
	}
}

func (l localRuns) advisesOnPhotos(run string) {
	deep := filepath.Join(l.t.TempDir(), "deep.pgm")
	check(l.t, os.WriteFile(deep, []byte("P5 16 16 65535\n"+strings.Repeat("\x01\x10\x0f\x31", 128)), 0o600))
	l.visit(l.page + "photo?job=" + url.QueryEscape(run))
	l.shows("#zone", "Drop a photo")
	l.do(chromedp.SetUploadFiles("#upload", []string{deep}))
	l.shows("#asked", "coordinator model predict "+run)
	l.want(`byID("asked").textContent.includes("--intensity")`, "false")
}

func TestTheTerminalSaysHowToResumeALocalRun(t *testing.T) {
	t.Parallel()
	dir := filepath.Join(t.TempDir(), "run")
	train := start(t, coordinator, "train", "--job", jobFile(t, endless), "--threads", "1", "--out", dir, "--http", "127.0.0.1:0")
	b := openBrowser(t, []string{train.link()})
	b.visit(train.link())
	b.press("#pause", kb.Enter)
	train.printed(`(press Resume on the page)`)
	if output := train.output(); strings.Contains(output, "job resume") || !strings.Contains(output, "--resume "+dir) {
		t.Errorf("the advice is not for a local run:\n%s", output)
	}
	b.press("#resume", kb.Enter)
	b.shows("#pause", "Pause")
}
