package web

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"

	"convoy/api"
	"convoy/data"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/corrections"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
)

// wrongExample is the number of a&b5.png, whose set is sorted by name.
const wrongExample = 22

// localRun is a run with folds on this machine. Its file a&b5.png has the wrong label.
type localRun struct {
	t           *testing.T
	dir, photos string
	status      *api.JobStatus
}

func newLocalRun(t *testing.T, settings, dark, light string) localRun {
	dir, p, _ := foldsPage(t, settings, dark, light)
	j, err := p.reader.Status(t.Context(), dir)
	must(t, err)
	source, err := sourceOf(j)
	must(t, err)
	return localRun{t, dir, source.Dir, j}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// page is what a new `job web` serves.
func (r localRun) page() *Page { return localPage(runs.NewFolders(filepath.Dir(r.dir))) }

func localPage(reader runs.Reader) *Page {
	p := ReadOnly(reader)
	p.Local = true
	return p
}

func (r localRun) id(example int) string {
	return exampleID(dataOf(r.status), scoring.Position{Split: data.Train, Index: example})
}

func (r localRun) get(view string) *http.Request {
	return get(view + "&job=" + url.QueryEscape(r.dir))
}

func (r localRun) post(id, decision string) *http.Request {
	return httptest.NewRequest("POST", "/correct?job="+url.QueryEscape(r.dir)+"&example="+url.QueryEscape(id)+"&decision="+decision, nil)
}

func (r localRun) table() string { return filepath.Join(r.photos, corrections.FileName) }

// wantTable compares the table's file with its lines. No lines mean no file.
func (r localRun) wantTable(lines ...string) {
	r.t.Helper()
	content, _ := os.ReadFile(r.table()) // it may be missing
	if got, want := strings.TrimSpace(string(content)), strings.Join(lines, "\n"); got != want {
		r.t.Errorf("the table is\n%s\nwant\n%s", got, want)
	}
}

// files returns all files of the data set but the table.
func (r localRun) files() map[string]string {
	all := map[string]string{}
	must(r.t, filepath.WalkDir(r.photos, func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() || path == r.table() {
			return err
		}
		content, err := os.ReadFile(path)
		all[path] = string(content)
		return err
	}))
	return all
}

// answers checks the status of a response that is not a page, and a part of its text.
func answers(t *testing.T, p *Page, r *http.Request, code int, text string) []byte {
	t.Helper()
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r)
	if w.Code != code || !strings.Contains(w.Body.String(), text) {
		t.Errorf("%s: status %d and %.300q, want %d and %q", r.URL, w.Code, w.Body, code, text)
	}
	return w.Body.Bytes()
}

func watching(r *http.Request) *http.Request {
	return r.WithContext(WithVisitor(r.Context(), Visitor{WatchOnly: true}))
}

// edited is a Reader whose runs have other job files.
type edited struct {
	runs.Reader
	edit func(*job.Source)
}

func (e edited) Status(ctx context.Context, id string) (*api.JobStatus, error) {
	j, err := e.Reader.Status(ctx, id)
	if err != nil {
		return nil, err
	}
	file, err := job.Parse([]byte(j.JobFile), "job file")
	e.edit(&file.Data)
	j.JobFile = string(file.YAML())
	return j, err
}

func (r localRun) pageWith(edit func(*job.Source)) *Page {
	return localPage(edited{runs.Open(r.dir).Reader(), edit})
}

// unnamed is a Reader whose sets have no file names.
type unnamed struct{ runs.Reader }

func (unnamed) FileNames(context.Context, job.Data) ([]byte, error) { return nil, nil }

const header = "file,label,exclude,corrected_from,size_and_sha256"

// content returns the cell that identifies a file.
func (r localRun) content(file string) string {
	b, err := os.ReadFile(filepath.Join(r.photos, file))
	must(r.t, err)
	sum := sha256.Sum256(b)
	return fmt.Sprintf("%d:%x", len(b), sum[:16])
}

func TestCorrections(t *testing.T) {
	run := newLocalRun(t, "", "=dark", "<s>bright") // the classes 1 and 0
	for name, test := range map[string]func(localRun){
		"decisions": testDecisions, "an earlier correction": testUndoOfAnEarlierCorrection, "permissions": testPermissions,
		"bad requests": testBadRequests, "other sets": testOtherSets, "failures": testFailedWrites,
		"writers": testConcurrentWriters, "enlarging": testEnlarging, "a renamed photo": testRenamedPhoto,
		"undo after an edit": testUndoAfterAnEdit, "moved photos": testMovedPhotos,
	} {
		t.Run(name, func(t *testing.T) {
			run.t = t
			before := run.files()
			test(run)
			if !maps.Equal(run.files(), before) {
				t.Error("files of the data set have changed")
			}
			must(t, os.RemoveAll(run.table()))
		})
	}
}

func testDecisions(r localRun) {
	p := r.page()
	expect(r.t, p, r.get("/suspects?"), 200, "0 corrections", r.table(), `data-state="open"`, "!suspects.csv", `data-given="1"`, `data-suggested="0"`)
	for _, c := range []struct{ decision, row, state string }{
		{"label&class=0", "a&b5.png,<s>bright,", "changed to &lt;s&gt;bright"},
		{"label&class=1", "a&b5.png,'=dark,", "label kept"},
		{"exclude", "a&b5.png,,yes", "left out"},
	} {
		answers(r.t, p, r.post(r.id(wrongExample), c.decision), 204, "")
		r.wantTable(header, c.row+",'=dark,"+r.content("a&b5.png"))
		expect(r.t, p, r.get("/suspects?"), 200, "1 correction ", c.state)
		expect(r.t, r.page(), watching(r.get("/suspects?")), 200, c.state)
	}
	for _, row := range []string{"a&b5.png,'=dark,", "a&b5.png,<s>bright,"} {
		answers(r.t, p, r.post(r.id(wrongExample), "undo"), 204, "")
		r.wantTable(header, row+",'=dark,"+r.content("a&b5.png"))
	}
	answers(r.t, p, r.post(r.id(wrongExample), "undo"), 204, "")
	r.wantTable(header)
	must(r.t, os.WriteFile(r.table(), []byte("file,label\na&b5.png,<s>new\n"), 0o600))
	expect(r.t, r.page(), r.get("/suspects?"), 200, "changed to &lt;s&gt;new")
}

// The user has typed a row between two decisions of the page.
func testUndoAfterAnEdit(r localRun) {
	p := r.page()
	answers(r.t, p, r.post(r.id(wrongExample), "label&class=0"), 204, "")
	must(r.t, os.WriteFile(r.table(), []byte(header+"\na&b5.png,typed,,,\n"), 0o600))
	answers(r.t, p, r.post(r.id(wrongExample), "exclude"), 204, "")
	answers(r.t, p, r.post(r.id(wrongExample), "undo"), 204, "")
	r.wantTable(header, "a&b5.png,typed,,,")
}

func testMovedPhotos(r localRun) {
	p, below := r.page(), filepath.Join(r.photos, "below")
	answers(r.t, p, r.post(r.id(wrongExample), "exclude"), 204, "")
	must(r.t, os.Mkdir(below, 0o700))
	must(r.t, os.Rename(filepath.Join(r.photos, "a&b5.png"), filepath.Join(below, "a&b5.png")))
	answers(r.t, p, r.post(r.id(wrongExample), "label&class=0"), 409, "has been moved")
	answers(r.t, p, r.post(r.id(wrongExample), "undo"), 204, "")
	r.wantTable(header)
	must(r.t, os.Rename(filepath.Join(below, "a&b5.png"), filepath.Join(r.photos, "a&b5.png")))
	must(r.t, os.Remove(below))
}

func testUndoOfAnEarlierCorrection(r localRun) {
	applied := corrections.Record{}
	applied.Put("a&b5.png", corrections.Correction{Labels: []string{"=dark"}})
	corrected := func(s *job.Source) { s.Corrected = applied.String() }
	answers(r.t, r.pageWith(corrected), r.post(r.id(wrongExample), "exclude"), 204, "")
	p := r.pageWith(corrected) // it has no history of decisions
	answers(r.t, p, r.post(r.id(wrongExample), "undo"), 204, "")
	const header = "file,label,exclude,size_and_sha256" // the run does not know the first label
	r.wantTable(header, "a&b5.png,'=dark,,"+r.content("a&b5.png"))
	expect(r.t, p, r.get("/suspects?"), 200, "corrected before this run")
	answers(r.t, p, r.post(r.id(wrongExample), "undo"), 204, "")
	r.wantTable(header)
	expect(r.t, p, r.get("/suspects?"), 200, "back to its first label")
}

// The row was written before the photo got the name that it has in the run.
func testRenamedPhoto(r localRun) {
	must(r.t, os.WriteFile(r.table(), []byte(header+"\nold.png,'=dark,,'=dark,"+r.content("a&b5.png")+"\n"), 0o600))
	p := r.page()
	expect(r.t, p, r.get("/suspects?"), 200, "label kept")
	suspects := []crossval.Suspect{{File: "a&b5.png", Label: []string{"=dark"}}, {File: "a&b6.png", Label: []string{"=dark"}}}
	if open, kept := prepare.Unconfirmed(r.t.Context(), r.status.JobFile, suspects); len(kept) != 1 || len(open) != 1 || open[0].File != "a&b6.png" {
		r.t.Errorf("open: %v, kept: %v", open, kept)
	}
	if reported := reportedFolds(r.t.Context(), p.reader, r.status, true); reported.Pager.Total != len(reported.Result.Suspects)-1 {
		r.t.Errorf("a report offers %d of %d suspects", reported.Pager.Total, len(reported.Result.Suspects))
	}
	count := fmt.Sprintf("Suspect labels</dt>\n      <dd>%d</dd>", r.status.CrossValidation.Suspects-1)
	expect(r.t, p, r.get("/suspects?"), 200, count, "you have kept come last")
	result, err := ResultReport(r.t.Context(), p.reader, r.dir, nil, 1)
	if err != nil || !strings.Contains(string(result), count) {
		r.t.Errorf("the run's report lacks %q: %v", count, err)
	}
	answers(r.t, p, r.post(r.id(wrongExample), "exclude"), 204, "")
	r.wantTable(header, "a&b5.png,,yes,'=dark,"+r.content("a&b5.png"))
}

func testPermissions(r localRun) {
	const choices = `id="class-names"`
	expect(r.t, r.page(), r.get("/suspects?"), 200, choices)
	answers(r.t, r.page(), watching(r.post(r.id(wrongExample), "exclude")), 403, "only for watching")
	expect(r.t, r.page(), watching(r.get("/suspects?")), 200, "only for watching", "!"+choices)
	answers(r.t, r.page(), r.get("/correct?decision=exclude&example="+r.id(wrongExample)), 404, "no page")

	remote := ReadOnly(runs.Open(r.dir).Reader()) // although the job's folder exists here
	answers(r.t, remote, r.post(r.id(wrongExample), "exclude"), 403, "submit the job again")
	expect(r.t, remote, r.get("/suspects?"), 200, "submit the job again", "!"+choices, "!"+r.table())
	answers(r.t, New(newFake(r.t, "lenet-relu")), r.post(r.id(wrongExample), "exclude"), 403, "submit the job again")

	ended := r.page()
	ended.OpenOnRun = true
	ended.Finish()
	answers(r.t, ended, r.post(r.id(wrongExample), "exclude"), 409, "job web")

	report, err := Report(r.t.Context(), runs.Open(r.dir).Reader(), r.dir, false, nil)
	if err != nil || !bytes.Contains(report, []byte("a report is only a file")) || bytes.Contains(report, []byte(`class="enlarge"`)) {
		r.t.Errorf("the report offers corrections, or does not say where they are made: %v", err)
	}
	r.wantTable()
}

func testBadRequests(r localRun) {
	p := r.page()
	for _, id := range []string{"", "a&b5.png", "../a&b5.png", r.id(-1), r.id(1000), "train-22-0123456789abcdef", "all" + r.id(wrongExample)[5:], "val" + r.id(50)[5:]} {
		answers(r.t, p, r.post(id, "exclude"), 404, "no example")
		answers(r.t, p, r.get("/example?example="+url.QueryEscape(id)), 404, "no example")
	}
	for _, decision := range []string{"", "delete", "label", "label&class=2", "label&class=-1", "label&class==dark", "label&class=0&class=1"} {
		answers(r.t, p, r.post(r.id(wrongExample), decision), 400, "")
	}
	other := r
	other.dir = r.photos
	answers(r.t, p, other.post(r.id(wrongExample), "exclude"), 404, "no run")
	r.wantTable()
}

func testOtherSets(r localRun) {
	for why, edit := range map[string]func(*job.Source){
		"built in":           func(s *job.Source) { s.Dir = "" },
		"in S3":              func(s *job.Source) { s.Dir = "s3://bucket/photos" },
		"--corrections none": func(s *job.Source) { s.Layout.Corrections = corrections.None },
		"put it back":        func(s *job.Source) { s.Dir += "-moved" },
	} {
		answers(r.t, r.pageWith(edit), r.post(r.id(wrongExample), "exclude"), 409, why)
		expect(r.t, r.pageWith(edit), r.get("/suspects?"), 200, why, `!id="class-names"`)
	}
	answers(r.t, localPage(unnamed{runs.Open(r.dir).Reader()}), r.post(r.id(wrongExample), "exclude"), 409, "no file names")
	r.wantTable()
}

func testFailedWrites(r localRun) {
	const damaged = "a&b1.png,no header"
	must(r.t, os.WriteFile(r.table(), []byte(damaged), 0o600))
	answers(r.t, r.page(), r.post(r.id(wrongExample), "exclude"), 409, "begin it with `file,label,exclude`")
	expect(r.t, r.page(), r.get("/suspects?"), 200, "names the columns", "!data-state")
	r.wantTable(damaged)

	nowhere := r.pageWith(func(s *job.Source) { s.Layout.Corrections = filepath.Join(r.photos, "missing", "table.csv") })
	answers(r.t, nowhere, r.post(r.id(wrongExample), "exclude"), 409, "cannot be written")
	expect(r.t, nowhere, r.get("/suspects?"), 200, `data-state="open"`, "if <code>--corrections</code> names it")
}

// Two pages stand for two processes. The user's own row and column stay.
func testConcurrentWriters(r localRun) {
	const own, examples = "other.png,mine,,looked twice", 24
	must(r.t, os.WriteFile(r.table(), []byte("file,label,exclude,note\n"+own+"\n"), 0o600))
	pages := []*Page{r.page(), r.page()}
	var writers sync.WaitGroup
	for i := range examples {
		writers.Go(func() { answers(r.t, pages[i%2], r.post(r.id(i), "exclude"), 204, "") })
	}
	writers.Wait()
	content, err := os.ReadFile(r.table())
	if n := strings.Count(string(content), ".png,,yes,,"); err != nil || n != examples || !strings.Contains(string(content), own) {
		r.t.Errorf("the table has %d of %d decisions, or lacks the user's row (%v):\n%s", n, examples, err, content)
	}
}

func testEnlarging(r localRun) {
	want := func(p *Page, request *http.Request, width int, note string) {
		r.t.Helper()
		var large enlargement
		must(r.t, json.Unmarshal(answers(r.t, p, request, 200, note), &large))
		_, encoded, _ := strings.Cut(string(large.Image), ",")
		got, _, err := image.DecodeConfig(base64.NewDecoder(base64.StdEncoding, strings.NewReader(encoded)))
		if err != nil || got.Width != width {
			r.t.Errorf("the picture is %d pixels wide, want %d: %v", got.Width, width, err)
		}
	}
	path, request := filepath.Join(r.photos, "a&b5.png"), r.get("/example?example="+r.id(wrongExample))
	original, err := os.ReadFile(path)
	must(r.t, err)
	var wide bytes.Buffer
	must(r.t, png.Encode(&wide, image.NewGray(image.Rect(0, 0, 2*enlargedSide, 400))))
	must(r.t, os.WriteFile(path, wide.Bytes(), 0o600))
	want(r.page(), request, enlargedSide, `"note":""`)
	want(r.page(), watching(request), 28, "has stored")
	want(ReadOnly(runs.Open(r.dir).Reader()), request, 28, "has stored")
	must(r.t, os.WriteFile(path, []byte("text"), 0o600))
	want(r.page(), request, 28, "The original cannot be shown")
	must(r.t, os.Remove(path))
	want(r.page(), request, 28, "it has been moved")
	must(r.t, os.WriteFile(path, original, 0o600))
}

func TestCorrectingSeveralLabels(t *testing.T) {
	skip.Long(t)
	r := newLocalRun(t, `, label_separator: "|"`, "dark", "bright|light")
	p := r.page()
	expect(t, p, r.get("/suspects?"), 200, `data-several="true"`, `data-suggested="0 2"`)
	answers(t, p, r.post(r.id(wrongExample), "label&class=2&class=0&class=2"), 204, "")
	r.wantTable(header, "a&b5.png,bright|light,,dark,"+r.content("a&b5.png"))
	expect(t, p, r.get("/suspects?"), 200, `data-state="changed" data-classes="0 2"`)
	answers(t, p, r.post(r.id(wrongExample), "label"), 204, "")
	expect(t, p, r.get("/suspects?"), 200, "changed to no label")
}
