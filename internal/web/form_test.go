package web

import (
	"bytes"
	"errors"
	"io"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"convoy/internal/test/testenv"
)

// upload posts a form with a typed text and an uploaded file.
func upload(t *testing.T, content string) *http.Request {
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	file, err := form.CreateFormFile("upload", "job.yaml")
	if err == nil {
		_, err = io.WriteString(file, content)
	}
	must(t, errors.Join(err, form.WriteField("id", "1"), form.WriteField("file", "# typed </textarea>"+markup), form.Close()))
	r := httptest.NewRequest("POST", "/submit", &body)
	r.Header.Set("Content-Type", form.FormDataContentType())
	return r
}

func TestTheFormOffersOnlyWeightsThatItCanLoad(t *testing.T) {
	t.Setenv("HF_HUB_CACHE", t.TempDir())
	t.Setenv("HF_ENDPOINT", "http://"+testenv.ReserveAddress(t))
	p := New(newFake(t, "lenet-relu"))
	expect(t, p, get("/submit"), 200, "submit?effort=1", "!submit?pretrained=1", "!submit?auto=1", "coordinator job web", "!theirs")
	expect(t, p, get("/submit?effort=1"), 200, "effort: 2", "&lt;s&gt;&#34;\n")
	expect(t, p, upload(t, "model: {pretrained: true}\ndata: digits"), 400, "a coordinator downloads no weights")

	p = New(newFake(t, "lenet-relu"))
	p.Downloads = true
	expect(t, p, get("/submit?auto=1"), 200, "submit?pretrained=1", "model: auto", "!coordinator job web")
}

func TestUploads(t *testing.T) {
	f := newFake(t, "lenet-relu")
	p := New(f)
	expect(t, p, upload(t, "model: lenet\ndata: {dir: photos}"), 400, "reads no folders", "# typed")
	expect(t, p, upload(t, "model: lenet\ndata: digts"), 400, "job.yaml:2:7: the cluster has no data set")
	expect(t, p, upload(t, "model: lenet\ndata: theirs"), 400, "belongs to another user")
	expect(t, p, upload(t, "model: lenet\ndata: {name: digits, test_split: val}"), 400, "already split")
	answers(t, p, upload(t, strings.Repeat("#", maxFormBytes)), 400, "256 KiB")
	for _, file := range []string{firstJob, firstJob, firstJob + "seed: 2"} {
		expect(t, p, upload(t, file), 303)
	}
	if s := f.submitted; len(s) != 3 || s[0].RequestID != s[1].RequestID || s[1].RequestID == s[2].RequestID {
		t.Errorf("want one request ID for each content: %v", s)
	}
}

func TestAdviceForTheForm(t *testing.T) {
	for given, want := range map[string]string{
		"too few groups: give --folds 2, or leave out --folds":                  "too few groups: give data.folds: 2, or leave out data.folds",
		"add `--pretrained=false`":                                              "add `model.pretrained: false`",
		"as in --set input.fit=crop":                                            "as in input.fit: crop",
		"submit the job with `coordinator job submit`, or call a.Load in Go; x": "submit the job with `coordinator job submit`; x",
		"name it with --labels":                                                 "name it with --labels. The form has no such options: they are those of `coordinator job submit`",
	} {
		if got := adviceForForm(given); got != want {
			t.Errorf("%q becomes %q, want %q", given, got, want)
		}
	}
}

func TestOnlyTheProbeMayReachOtherCoordinators(t *testing.T) {
	visitor := Visitor{FindElsewhere: func() []string { return []string{"https://b.test:7075/pass/", "http://[::1]:80/"} }}
	for path, want := range map[string]string{"/": "connect-src 'self';", "/probe.js": "connect-src 'self' https://b.test:7075 http://*:80"} {
		w := httptest.NewRecorder()
		New(newFake(t, "lenet-relu")).ServeHTTP(w, get(path).WithContext(WithVisitor(t.Context(), visitor)))
		if policy := w.Header().Get("Content-Security-Policy"); w.Code != 200 || !strings.Contains(policy, want) {
			t.Errorf("%s: status %d and the policy %q, want %q", path, w.Code, policy, want)
		}
	}
}
