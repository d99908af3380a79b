package commands

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"encoding/json"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"convoy/cmd/internal/cli/commands/datacmd"
	"convoy/cmd/internal/cli/commands/traincmd"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/data/fetch"
	"convoy/internal/prepare"
	"convoy/internal/test/testenv"
	"convoy/job"
)

// published puts a set of one small file in the place of the real ones.
func published(t *testing.T) (content []byte, host string) {
	t.Helper()
	content = []byte("content")
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		http.ServeContent(w, r, "", time.Time{}, bytes.NewReader(content))
	}))
	t.Cleanup(server.Close)
	sum := sha256.Sum256(content)
	before := prepare.Fetchable
	t.Cleanup(func() { prepare.Fetchable = before })
	prepare.Fetchable = func() []fetch.Set {
		return []fetch.Set{{
			Name: "fashion-mnist", Hosts: []string{server.URL},
			Files: []fetch.File{{Name: "f", Bytes: 7_000_000, SHA256: hex.EncodeToString(sum[:])}},
		}}
	}
	return content, server.URL
}

func TestDataFetch(t *testing.T) {
	published(t)
	home := t.TempDir()
	t.Setenv(prepare.DatasetsVariable, home)
	if dir, found := prepare.Fetched("fashion-mnist"); found {
		t.Errorf("found in %s before it was fetched", dir)
	}
	var out, errs bytes.Buffer
	if err := run(t.Context(), []string{"data", "fetch", "FashionMNIST"}, &out, &errs); err != nil {
		t.Fatal(err)
	}
	if want := "coordinator train --data fashion-mnist\n"; !strings.HasSuffix(out.String(), want) || errs.Len() > 0 {
		t.Errorf("stdout %q, stderr %q", out.String(), errs.String())
	}
	if dir, found := prepare.Fetched("fashion-mnist"); !found || dir != filepath.Join(home, "fashion-mnist") {
		t.Errorf("found %v in %s", found, dir)
	}

	folder := filepath.Join(t.TempDir(), "my sets")
	out.Reset()
	if err := run(t.Context(), []string{"data", "fetch", "fashion-mnist", "-o", folder, "-o", "json"}, &out, &errs); err != nil {
		t.Fatal(err)
	}
	var got datacmd.FetchJSON
	if err := json.Unmarshal(out.Bytes(), &got); err != nil || got.Folder != folder || len(got.Downloaded) != 1 || got.Bytes != 7 {
		t.Errorf("%+v, %v", got, err)
	}
	if _, err := os.Stat(filepath.Join(folder, "f")); err != nil {
		t.Error(err)
	}
}

// TestDataFetchInterrupted: what to type to go on can be pasted.
func TestDataFetchInterrupted(t *testing.T) {
	published(t)
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	folder := filepath.Join(t.TempDir(), "my sets")
	var out bytes.Buffer
	err := run(ctx, []string{"data", "fetch", "fashion-mnist", "-o", folder}, &out, &out)
	if want := "continue with `coordinator data fetch fashion-mnist -o '" + folder + "'`"; err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("error %v, want %q", err, want)
	}
}

func TestDataFetchErrors(t *testing.T) {
	_, host := published(t)
	t.Setenv(prepare.DatasetsVariable, t.TempDir())
	gone := "http://" + testenv.ReserveAddress(t)
	for name, c := range map[string]struct {
		args []string
		want []string
	}{
		"unknown":     {[]string{"fashion-mnits"}, []string{"did you mean fashion-mnist?", "--data-dir"}},
		"unreachable": {[]string{"fashion-mnist", "--mirror", gone}, []string{"refused", "`coordinator data fetch fashion-mnist --mirror " + gone + "`", "HTTP_PROXY", host}},
		"no address":  {[]string{"fashion-mnist", "--mirror", "/srv"}, []string{`mirror "/srv"`, "https://"}},
	} {
		t.Run(name, func(t *testing.T) {
			var out bytes.Buffer
			err := run(t.Context(), append([]string{"data", "fetch"}, c.args...), &out, &out)
			for _, want := range c.want {
				if err == nil || !strings.Contains(err.Error(), want) {
					t.Errorf("error %v, want %q", err, want)
				}
			}
		})
	}
}

// TestOfferFetch: without a terminal the error names the command, and at one the
// answer counts.
func TestOfferFetch(t *testing.T) {
	published(t)
	t.Setenv(prepare.DatasetsVariable, t.TempDir())
	c := traincmd.Command()
	c.SetContext(t.Context())
	c.SetIn(strings.NewReader("y\n"))
	if _, err := inputs.Opener(c, nil).Named(t.Context(), job.Source{Name: "fashion-mnist"}); err == nil || !strings.Contains(err.Error(), `data set "fashion-mnist" is not here: fetch it with `+"`coordinator data fetch fashion-mnist`") {
		t.Errorf("error %v", err)
	}
	for answer, want := range map[string]bool{"\n": true, "y\n": true, "YES\r\n": true, "n\n": false, "what?\n": false, "": false} {
		var out bytes.Buffer
		if got := inputs.Agreed(t.Context(), strings.NewReader(answer), &out, prepare.Fetchable()[0]); got != want || !strings.Contains(out.String(), "download 6.68 MiB from 127.0.0.1") {
			t.Errorf("answer %q agrees: %v; asked %q", answer, got, out.String())
		}
	}
}
