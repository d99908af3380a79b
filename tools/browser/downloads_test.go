package browser

import (
	"archive/zip"
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/chromedp/cdproto/browser"
	"github.com/chromedp/chromedp/kb"
)

// download presses the button of one of a job's files, and returns the file that the browser has saved.
func (b *tab) download(kind string) (name string, content []byte) {
	b.t.Helper()
	dir := b.t.TempDir()
	b.send(browser.SetDownloadBehavior, browser.SetDownloadBehaviorParams{Behavior: browser.SetDownloadBehaviorBehaviorAllow, DownloadPath: dir})
	b.press("#file-"+kind+" button", kb.Enter)
	b.until(`byID("file-answer").ariaBusy == "false"`)
	if name = b.value(`document.querySelector("#file-answer b")?.textContent ?? ""`); name == "" {
		b.t.Fatalf("%s: %s", kind, b.text("#file-answer"))
	}
	eventually(b.t, func() (err error) { // the file gets its name when it is complete
		content, err = os.ReadFile(filepath.Join(dir, name))
		return err
	})
	return name, content
}

// downloadsLike compares a download with the file that a command writes to the path of -o. It also checks that the page
// shows the notes and the warnings of an export.
func (b *tab) downloadsLike(kind, wantName string, args ...string) {
	b.t.Helper()
	name, got := b.download(kind)
	if name != wantName {
		b.t.Errorf("the file's name is %s, want %s", name, wantName)
	}
	path, isFolder := strings.CutSuffix(filepath.Join(b.t.TempDir(), name), ".zip")
	output, err := exec.CommandContext(b.t.Context(), coordinator, append(args, "-o", path)...).CombinedOutput()
	if err != nil {
		b.t.Fatalf("%q: %v\n%s", args, err, output)
	}
	for _, said := range regexp.MustCompile(`(?m)^(?:note|warning): (.*)$`).FindAllStringSubmatch(string(output), -1) {
		if args[1] == "export" && !strings.HasPrefix(said[1], "the weights are those of job") {
			b.want(fmt.Sprintf(`byID("file-answer").textContent.includes(%q)`, said[1]), "true")
		}
	}
	if isFolder {
		check(b.t, sameFolder(got, path))
		return
	}
	want, err := os.ReadFile(path)
	if check(b.t, err); !bytes.Equal(got, want) {
		b.t.Errorf("%s has %d bytes, and differs from the %d of %q", name, len(got), len(want), args)
	}
}

// sameFolder returns an error unless a ZIP file has exactly the files of a folder.
func sameFolder(archive []byte, dir string) error {
	files, err := zip.NewReader(bytes.NewReader(archive), int64(len(archive)))
	if err != nil {
		return err
	}
	entries, err := os.ReadDir(dir)
	if err != nil || len(entries) != len(files.File) {
		return fmt.Errorf("the ZIP file has %d files, and the folder %d (error: %v)", len(files.File), len(entries), err)
	}
	for _, e := range entries {
		got, unzipping := fs.ReadFile(files, e.Name())
		want, reading := os.ReadFile(filepath.Join(dir, e.Name()))
		if err := errors.Join(unzipping, reading); err != nil || !bytes.Equal(got, want) {
			return fmt.Errorf("%s differs (error: %v)", e.Name(), err)
		}
	}
	return nil
}

// askForFile sends the request of a button that the page does not offer, and returns the status and the answer.
func (b *tab) askForFile(job, kind string) string {
	b.t.Helper()
	b.value(fmt.Sprintf(`(window.answered = "", fetch("files?" + new URLSearchParams({job: %q, file: %q}), {method: "POST"})
		.then(async r => answered = r.status + " " + await r.text()))`, job, kind))
	b.until("answered")
	return b.value("answered")
}

func wantText(t *testing.T, got, part string) {
	t.Helper()
	if !strings.Contains(got, part) {
		t.Errorf("got %q, want %q in it", got, part)
	}
}
