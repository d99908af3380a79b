//go:build unix

package commands

import (
	"bytes"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/fakeconverter"
	"convoy/internal/test/skip"
)

func TestModelCommandsUseAConverter(t *testing.T) {
	skip.Long(t)
	run := filepath.Join(t.TempDir(), "run")
	trained(t, append(tiny(t), "--out", run)...)
	files := map[string][]byte{}
	for i := range 25 {
		name := fmt.Sprintf("/-write x;$(id)[%02d].img", i) // which is neither an option nor a command
		files["pnm"+name+".pnm"], files["heic"+name+".heic"] = fakeconverter.Photo(1, 28, 28, i)
	}
	dir := datafiles.Write(t, files)
	const first = "/-write x;$(id)[00].img"
	own, err := exec.LookPath("coordinator")
	must(t, err)
	calls := fakeconverter.Install(t, "magick")

	want := strings.ReplaceAll(command(t, "model", "predict", run, dir+"/pnm", "-o", "csv"), "pnm", "heic")
	if code, got, said := ran(t, "model", "predict", run, dir+"/heic", "-o", "csv"); code != 0 || got != want || strings.Count(said, "magick read 25 files") != 1 {
		t.Errorf("predict: exit code %d\n%s%s\nwant\n%s", code, got, said, want)
	}
	command(t, "model", "embed", run, dir+"/heic", "-o", filepath.Join(dir, "features.npy"))
	command(t, "model", "explain", run, dir+"/heic"+first+".heic", "-o", filepath.Join(dir, "map.png"))
	if got := calls(); len(got) != 51 || strings.Contains(strings.Join(got, ""), "write") {
		t.Errorf("calls: %q", got)
	}

	t.Setenv("PATH", os.Getenv("PATH")+":"+filepath.Dir(own))
	answer, err := (&http.Client{Transport: &http.Transport{DisableKeepAlives: true}}).Post(
		serveModel(t, filepath.Join(run, "model.safetensors")).url+"predict", "image/heic", bytes.NewReader(files["heic"+first+".heic"]))
	must(t, err)
	defer func() { _ = answer.Body.Close() }()
	if body := bodyOf(t, answer); answer.StatusCode != http.StatusBadRequest || !strings.Contains(body, "convert it to JPEG or PNG first") || len(calls()) != 51 {
		t.Errorf("serve: %s %s after %d calls", answer.Status, body, len(calls()))
	}

	fakeconverter.Install(t)
	code, rows, said := ran(t, "model", "predict", run, dir+"/heic", dir+"/pnm", "-o", "csv")
	if code != 2 || strings.Count(rows, "no installed converter reads HEIC") != 25 || strings.Count(said, "HEIC") != 1 || !strings.Contains(said, "): install ") {
		t.Errorf("without a converter: exit code %d\n%s%s", code, rows, said)
	}
}
