package web

import (
	"bytes"
	"cmp"
	"fmt"
	"io"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"convoy/infer"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/runs"
	"convoy/internal/system/host"
	"convoy/internal/test/skip"
	"convoy/internal/text"
	"convoy/kernels"
	"convoy/keys"
)

func postPhoto(t *testing.T, p *Page, v Visitor, url string, body io.Reader, code int, texts ...string) {
	t.Helper()
	w := httptest.NewRecorder()
	p.ServeHTTP(w, httptest.NewRequestWithContext(WithVisitor(t.Context(), v), "POST", url, body))
	html := !strings.HasPrefix(w.Header().Get("Content-Type"), "text/plain")
	for _, want := range texts {
		part, not := strings.CutPrefix(want, "!")
		if got := w.Body.String(); w.Code != code || strings.Contains(got, part) == not || html && strings.Contains(got, "<s>") {
			t.Errorf("%s: status %d, want %d with %q and no markup in\n%.200s … %s", url, w.Code, code, want, got, got[max(0, len(got)-900):])
		}
	}
}

func TestAPhotoGetsTheAnswerOfTheModelsFile(t *testing.T) {
	dir := trained(t, "", func(bright bool, _ int) string { return map[bool]string{false: "<s>dark", true: "<s>bright"}[bright] })
	p, v := ReadOnly(runs.Open(dir).Reader()), visit{Query: map[string][]string{}}
	url := "/photo" + v.With("job", dir)
	expect(t, p, get(url), 200, "Drop a photo", "20 MiB")

	photo := "P5 40 30 255\n" + strings.Repeat("\xd0\xf0", 600)
	file, err := os.ReadFile(filepath.Join(dir, rundir.Model))
	if err != nil {
		t.Fatal(err)
	}
	m, err := infer.Read(bytes.NewReader(file), infer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	a, err := m.PredictBytes(t.Context(), []byte(photo))
	if err != nil {
		t.Fatal(err)
	}
	var paid time.Time // before each photo, so that a slow machine does not use up the account
	post := func(query, body string, code int, texts ...string) {
		t.Helper()
		p.painter.photosPaid = paid
		postPhoto(t, p, Visitor{}, url+query, strings.NewReader(body), code, texts...)
	}
	post("", photo, 200, "map of &lt;s&gt;bright", "data:image/png;base64,", text.Percent(a.Best().Probability), fmt.Sprintf(`value="%v"`, a.Best().Probability))
	post("&class=1", photo, 200, "map of &lt;s&gt;dark")
	post("&class=2", photo, 400, "no class 2")
	post("&class=x", photo, 400, "want a whole number")
	post("", "no photo", 400, "not an image")
	post("", photo[:100], 400, "damaged")
	post("", "P5 16000 8000 255\n", 413, "16000×8000 pixels")
	post("", strings.Repeat("x", maxPhotoBytes+1), 413, host.Bytes(maxPhotoBytes))

	paid = time.Now().Add(2 * maxCredit)
	post("", photo, 429, "small share")
	for range maxPhotos {
		p.photos <- struct{}{}
	}
	post("", photo, 429, "other photos are waiting")
}

func TestAPhotoGetsValuesOrADecision(t *testing.T) {
	post := func(dir string, texts ...string) {
		t.Helper()
		v, photo := visit{Query: map[string][]string{}}, "P5 40 30 255\n"+strings.Repeat("\xd0\xf0", 600)
		postPhoto(t, ReadOnly(runs.NewFolders(dir)), Visitor{}, "/photo"+v.With("job", dir), strings.NewReader(photo), 200, texts...)
	}
	labels := func(bright bool, _ int) string { return map[bool]string{false: "2040", true: "2050"}[bright] }
	numbers := trained(t, ", target_column: label", labels)
	post(numbers, "map of label", "<span>20", "!%", "does not mark unfamiliar", "model calibrate", "!probabilities", "!threshold")
	calibrate(t, numbers, numbers)
	post(numbers, "<span>20", "distance from the training images", "!Unfamiliar", "!model calibrate", "!probabilities")
	answer, err := fragment("answer", &photoAnswer{Values: []infer.Value{{OutOfRange: true}}, Unfamiliar: true})
	for _, want := range []string{"its values may be meaningless", "outside the training range"} {
		if err != nil || !strings.Contains(string(answer), want) {
			t.Errorf("%s, %v; want %q", answer, err, want)
		}
	}

	dir := trained(t, "", labels)
	network, err := scoring.Open(dir)
	if err == nil {
		err = network.SetPositive("2040")
	}
	if err != nil {
		t.Fatal(err)
	}
	network.SetThreshold(1e-30)
	file, _, err := network.Export(scoring.Safetensors)
	if err = cmp.Or(err, os.WriteFile(filepath.Join(dir, rundir.Calibrated), file, 0o600)); err != nil {
		t.Fatal(err)
	}
	post(dir, "map of 2040", "answers 2040 if its probability", "not calibrated")
}

// unread fails a test if it is read.
type unread struct{ *testing.T }

func (u unread) Read([]byte) (int, error) {
	u.Error("a refused photo was read")
	return 0, io.EOF
}

func TestOnlyTheOwnerMayPostAPhoto(t *testing.T) {
	p := New(newFake(t, "lenet-relu"))
	postPhoto(t, p, Visitor{Name: "stranger", Role: keys.User}, "/photo?job=a", unread{t}, 403, "only the owner")
	postPhoto(t, p, Visitor{WatchOnly: true}, "/photo?job=a", unread{t}, 403, "only for watching")
	postPhoto(t, p, Visitor{}, "/photo", unread{t}, 400, "names no job")
}

// calibrate writes a calibrated copy of a run's model into a folder.
func calibrate(t *testing.T, run, dir string) *infer.Model {
	t.Helper()
	network, err := scoring.Open(run)
	if err != nil {
		t.Fatal(err)
	}
	set, err := network.Set()
	if err != nil {
		t.Fatal(err)
	}
	pool := kernels.NewPool(1)
	defer pool.Close()
	if _, err := network.Calibrate(t.Context(), pool, set, scoring.CalibrateOptions{Split: scoring.All, Accept: 0.95}); err != nil {
		t.Fatal(err)
	}
	file, _, err := network.Export(scoring.Safetensors)
	if err = cmp.Or(err, os.WriteFile(filepath.Join(dir, rundir.Calibrated), file, 0o600)); err != nil {
		t.Fatal(err)
	}
	m, err := infer.Read(bytes.NewReader(file), infer.Options{})
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func TestAPhotoGetsTheCalibrationThatTheRunHasAtTheTime(t *testing.T) {
	skip.Long(t)
	labels := func(bright bool, _ int) string { return fmt.Sprint(bright) }
	dir := trained(t, "", labels)
	p, v := ReadOnly(runs.NewFolders(dir)), visit{Query: map[string][]string{}}
	p.Dedicate()
	post := func(photo []byte, texts ...string) {
		t.Helper()
		postPhoto(t, p, Visitor{}, "/photo"+v.With("job", dir), bytes.NewReader(photo), 200, texts...)
	}
	usual := []byte("P5 28 28 255\n")
	for k := range 28 * 28 {
		usual = append(usual, byte(k*2%61+190)) // a training image
	}
	stripes := []byte("P5 28 28 255\n" + strings.Repeat(strings.Repeat("\x00", 14)+strings.Repeat("\xff", 14), 28))
	post(stripes, "are not calibrated.", "model calibrate", "!--overwrite", "!Unfamiliar")

	m := calibrate(t, dir, dir)
	a, err := m.PredictBytes(t.Context(), stripes)
	if err != nil {
		t.Fatal(err)
	}
	probability := fmt.Sprintf(`value="%v"`, a.Best().Probability)
	post(stripes, "probabilities are calibrated", "Unfamiliar", probability, "!not calibrated")
	post(usual, "probabilities are calibrated", "!Unfamiliar")

	path := filepath.Join(dir, rundir.Calibrated)
	file, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	file[0] ^= 0xff
	if err := os.WriteFile(path, file, 0o600); err != nil {
		t.Fatal(err)
	}
	post(stripes, "are not calibrated", "cannot be read", "--overwrite", "!Unfamiliar", "!"+probability)

	calibrate(t, trained(t, "", func(bright bool, i int) string { return labels(!bright, i) }), dir)
	post(stripes, "are not calibrated", "another checkpoint", "!Unfamiliar")
}
