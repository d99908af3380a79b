package web

import (
	"bytes"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/host"
)

func askFor(job, kind string) *http.Request {
	return httptest.NewRequest("POST", "/files?"+url.Values{"job": {job}, "file": {kind}}.Encode(), nil)
}

func TestADownloadHoldsItsSlotUntilItIsSent(t *testing.T) {
	dir, temporary := trained(t, "", darkOrBright), t.TempDir()
	t.Setenv("TMPDIR", temporary)
	t.Setenv("TMP", temporary)
	p := localPage(runs.NewFolders(dir))
	answers(t, p, watching(askFor(dir, "model")), 403, "only for watching")
	answers(t, p, askFor(dir, "ledger"), 400, `no file "ledger"`)
	answers(t, p, askFor(filepath.Dir(dir), "model"), 404, "there is no run")
	for range maxFiles + 1 { // a refusal frees its slot
		answers(t, p, askFor(dir, "timm"), 409, "needs one of their networks")
	}

	var links []string
	for range maxFiles {
		answer := answers(t, p, askFor(dir, "model"), 200, "Downloading")
		links = append(links, "/"+string(regexp.MustCompile(`files/\w+`).Find(answer)))
	}
	answers(t, p, askFor(dir, "model"), 429, "other downloads")
	want, err := os.ReadFile(filepath.Join(dir, rundir.Model))
	must(t, err)
	for _, link := range links {
		if got := answers(t, p, get(link), 200, ""); !bytes.Equal(got, want) {
			t.Errorf("the download has %d bytes, and differs from the model's %d", len(got), len(want))
		}
		answers(t, p, get(link), 404, "works once")
	}
	if left, _ := os.ReadDir(temporary); len(left) > 0 {
		t.Errorf("temporary files are left: %v", left)
	}
	answers(t, p, get("/"+string(regexp.MustCompile(`files/\w+`).Find(answers(t, p, askFor(dir, "onnx"), 200, "")))), 200, "")
}

func TestAnExportMustFitIntoThePagesMemory(t *testing.T) {
	memory := host.Memory
	t.Cleanup(func() { host.Memory = memory })
	host.Memory = func() int64 { return 16 << 30 }
	var p painter
	resnet := newFake(t, "resnet50\ninput: {resize: 224}").job("big", api.Phase_PHASE_FINISHED, 0)
	if p.checkSize(resnet) == nil {
		t.Fatal("the network is small enough to examine")
	}
	must(t, p.checkConversion(resnet, "export", "the command"))

	host.Memory = func() int64 { return 2 << 30 }
	worked := false
	err := p.borrow(t.Context(), func() error { return p.checkConversion(resnet, "export", "the command") }, func() error {
		worked = true
		return nil
	})
	refusal := regexp.MustCompile("^the page needs .* MiB of memory to export this model, and may take only 256 MiB .* with `the command`$")
	if worked || err == nil || !refusal.MatchString(err.Error()) {
		t.Errorf("the export has run: %t, with the error %v", worked, err)
	}
}

func TestThePageOfAPreparation(t *testing.T) {
	preparation, p := NewPreparation()
	preparation.Report("downloading weights", "bytes", 1<<20, 4<<20)
	expect(t, p, get("/"), 200, "downloading weights", "1 MiB of 4 MiB", "!Choice of the network")
	preparation.Report("trying "+markup, "images", 1, 60)
	preparation.Report("trying "+markup, "images", 30, 60)
	expect(t, p, get("/"), 200, "Choice of the network", "30 of 60 images", "!1 of 60")
	preparation.Fail(errors.New("no weights " + markup))
	p.Finish()
	expect(t, p, get("/"), 200, "The run has not started:</b> no weights", "!The run is over")
}
