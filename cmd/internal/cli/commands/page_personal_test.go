package commands

import (
	"bufio"
	"io"
	"net/http"
	"net/url"
	"path/filepath"
	"strings"
	"testing"

	"convoy/cmd/internal/cli/page"
)

func TestTheClassSeesTheEndOfARun(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := writeIDX(dir, 40, 10); err != nil {
		t.Fatal(err)
	}
	said, stderr := io.Pipe() // the run waits at its next line until that is read
	go func() {
		args := []string{"train", "--http", page.AnyPage, "--model", "lenet-relu", "--data", dir, "--epochs", "1", "--out", filepath.Join(t.TempDir(), "run")}
		_ = stderr.CloseWithError(run(t.Context(), args, io.Discard, stderr))
	}()
	var link string
	for lines := bufio.NewScanner(said); link == "" && lines.Scan(); {
		_, link, _ = strings.Cut(lines.Text(), "to watch only: ")
	}
	stream := browse(t, link+"events", nil)
	if answer := browse(t, link+"cancel?job=lenet", url.Values{}); answer.StatusCode != http.StatusForbidden {
		t.Errorf("cancel: %s", answer.Status)
	}
	if _, err := io.Copy(io.Discard, said); err != nil {
		t.Fatal(err)
	}
	if updates := bodyOf(t, stream); !strings.Contains(updates, ">finished<") || !strings.Contains(updates, `"over":true`) {
		t.Errorf("the stream ended before the run had finished: %s", updates)
	}
}
