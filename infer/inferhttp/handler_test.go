package inferhttp

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"io"
	"math/rand/v2"
	"mime/multipart"
	"net/http"
	"net/http/httptest"
	"net/url"
	"slices"
	"strings"
	"testing"

	"convoy/infer"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/numeric/measure"
	"convoy/job"
	"convoy/nn"
)

// servedModel has 7 classes, and sees the middle square of an image. With thresholds it has several
// labels.
func servedModel(t testing.TB, o infer.Options, thresholds ...float32) *infer.Model {
	t.Helper()
	return calibratedModel(t, o, card.Calibration{}, thresholds)
}

func calibratedModel(t testing.TB, o infer.Options, calibration card.Calibration, thresholds []float32) *infer.Model {
	t.Helper()
	net, err := nn.Build(nn.Chain{nn.Conv{Out: 4, Kernel: 3}, nn.ReLU{}, nn.GlobalAvgPool{}, nn.Linear{Out: 7}}, nn.Shape{C: 3, H: 8, W: 8}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	net.Init(1, params)
	in := job.Input{Height: 8, Width: 8, Fit: job.FitCrop, Normalize: job.NormalizeUnit}
	c := &card.Card{
		Input: card.Whole(in, []float64{0, 0, 0}, []float64{1, 1, 1}), Outputs: 7, Classes: strings.Fields("a b c d e f <g>"),
		Several: thresholds != nil, Thresholds: thresholds, Calibration: calibration,
	}
	m, err := infer.New(modelfile.Model{Net: net, Params: params, Card: c}, o)
	if err != nil {
		t.Fatal(err)
	}
	return m
}

func handlerOf(t testing.TB, m *infer.Model, o Options) *Handler {
	t.Helper()
	h, err := New(m, o)
	if err != nil {
		t.Fatal(err)
	}
	return h
}

// noiseFile returns a PNG file.
func noiseFile(seed uint64, width, height int) string {
	img, r := image.NewGray(image.Rect(0, 0, width, height)), rand.New(rand.NewPCG(seed, 0))
	for i := range img.Pix {
		img.Pix[i] = byte(r.Uint32())
	}
	var file strings.Builder
	_ = png.Encode(&file, img) // a Builder does not fail
	return file.String()
}

func posting(path, body string) *http.Request {
	return httptest.NewRequest(http.MethodPost, path, strings.NewReader(body))
}

// postingForm takes names and values. Those whose name begins with "file" are files.
func postingForm(path string, fields ...string) *http.Request {
	var body strings.Builder
	form := multipart.NewWriter(&body)
	for field := range slices.Chunk(fields, 2) {
		if strings.HasPrefix(field[0], "file") {
			part, _ := form.CreateFormFile(field[0], "photo")
			_, _ = io.WriteString(part, field[1])
		} else {
			_ = form.WriteField(field[0], field[1])
		}
	}
	_ = form.Close()
	return withHeader(posting(path, body.String()), "Content-Type", form.FormDataContentType())
}

func withHeader(r *http.Request, name, value string) *http.Request {
	r.Header.Set(name, value)
	return r
}

func record(h http.Handler, r *http.Request) *httptest.ResponseRecorder {
	w := httptest.NewRecorder()
	h.ServeHTTP(w, r)
	return w
}

func answerOf[T any](t *testing.T, w *httptest.ResponseRecorder) (v T) {
	t.Helper()
	if err := json.Unmarshal(w.Body.Bytes(), &v); err != nil || w.Code != http.StatusOK {
		t.Fatalf("status %d, %v: %s", w.Code, err, w.Body)
	}
	return v
}

func predicted(t *testing.T, m *infer.Model, file string) infer.Answer {
	t.Helper()
	a, err := m.PredictBytes(t.Context(), []byte(file))
	if err != nil {
		t.Fatal(err)
	}
	return a
}

// wantClasses compares all bits of the scores.
func wantClasses(t *testing.T, w *httptest.ResponseRecorder, classes []infer.Class, score func(infer.Class) float64) {
	t.Helper()
	var want []predictionJSON
	for _, c := range classes {
		want = append(want, predictionJSON{Label: c.Name, Score: score(c)})
	}
	if got := answerOf[[]predictionJSON](t, w); !slices.Equal(got, want) {
		t.Errorf("%v, want %v", got, want)
	}
}

func probabilityOf(c infer.Class) float64 { return c.Probability }

func TestHandlerAnswersAsPredict(t *testing.T) {
	m, file := servedModel(t, infer.Options{}), noiseFile(1, 300, 250) // more than a chunk
	h, a, coded := handlerOf(t, m, Options{}), predicted(t, m, file), base64.StdEncoding.EncodeToString([]byte(file))
	for name, c := range map[string]struct {
		r     *http.Request
		top   int
		score func(infer.Class) float64
	}{
		"body":     {posting("/predict", file), 5, probabilityOf},
		"curl":     {withHeader(posting("/predict?top_k=99", file), "Content-Type", "application/x-www-form-urlencoded"), 7, probabilityOf},
		"base URL": {posting("/?function_to_apply=none", file), 5, func(c infer.Class) float64 { return float64(c.Score) }},
		"form":     {postingForm("/predict", "note", "x", "class", "", "file", file, "top_k", "2"), 2, probabilityOf},
		"data URL": {posting("/", ` {"inputs": "data:image/png;base64,`+coded+`", "parameters": {"top_k": null}}`), 5, probabilityOf},
		"JSON": {
			posting("/", `{"inputs": "`+coded+`", "parameters": {"top_k": 3, "function_to_apply": "sigmoid"}}`), 3,
			func(c infer.Class) float64 { return measure.Probability(c.Score) },
		},
	} {
		t.Run(name, func(t *testing.T) { wantClasses(t, record(h, c.r), a.Top(c.top), c.score) })
	}
}

func TestHandlerListsAllLabels(t *testing.T) {
	file, thresholds := noiseFile(1, 9, 9), slices.Repeat([]float32{1000}, 7)
	last := predicted(t, servedModel(t, infer.Options{}), file).Top(7)[6]
	thresholds[last.Index] = -1000
	h := handlerOf(t, servedModel(t, infer.Options{}, thresholds...), Options{})
	list := answerOf[[]predictionJSON](t, record(h, posting("/predict", file)))
	if len(list) != 6 || *list[0].AboveThreshold || *list[0].Threshold != 1 ||
		!*list[5].AboveThreshold || list[5].Label != last.Name || list[5].Score != measure.Probability(last.Score) {
		t.Errorf("%+v, want the best five and %+v", list, last)
	}
	if list := answerOf[[]predictionJSON](t, record(h, posting("/predict?top_k=2", file))); len(list) != 2 {
		t.Errorf("top_k=2 gives %+v", list)
	}
}

func wantRefusal(t *testing.T, w *httptest.ResponseRecorder, status int, cause string) {
	t.Helper()
	var got struct{ Error string }
	if err := json.Unmarshal(w.Body.Bytes(), &got); err != nil || w.Code != status || !strings.Contains(got.Error, cause) {
		t.Errorf("%d %s, want %d with %q", w.Code, w.Body, status, cause)
	}
	if retry := w.Header().Get("Retry-After"); (retry != "") != (status == http.StatusTooManyRequests) {
		t.Errorf("status %d with Retry-After %q", status, retry)
	}
}

func TestHandlerRefusesWithTheCause(t *testing.T) {
	h, file := handlerOf(t, servedModel(t, infer.Options{MaxPixels: 100}), Options{MaxBytes: 10_000}), noiseFile(1, 10, 10)
	unannounced, cut := posting("/predict", strings.Repeat("x", 10_001)), postingForm("/predict", "file", file)
	unannounced.ContentLength, cut.Body = -1, io.NopCloser(io.LimitReader(cut.Body, cut.ContentLength-80))
	for _, c := range []struct {
		r      *http.Request
		status int
		cause  string
	}{
		{posting("/predict", ""), 400, "no image"},
		{posting("/predict", strings.Repeat("x", 10_000)), 400, "not an image"},
		{withHeader(posting("/predict", "photo.jpg"), "Content-Type", "application/x-www-form-urlencoded"), 400, "--data-binary @"},
		{posting("/predict", file[:100]), 400, "PNG"},
		{posting("/predict", strings.Repeat("x", 10_001)), 413, "more than"},
		{unannounced, 413, "more than"},
		{posting("/predict", noiseFile(1, 11, 10)[:60]), 413, "pixels"},
		{posting("/predict?top_k=0", file), 400, "top_k"},
		{posting("/predict?function_to_apply=exp", file), 400, "softmax"},
		{posting("/explain?index=7", file), 400, "0 to 6"},
		{posting("/explain?index=1&class=1", file), 400, "leave out one"},
		{posting("/explain?class=7", file), 400, "0 to 6"},
		{posting("/", `{"inputs": [`), 400, "JSON"},
		{posting("/", `{"inputs": "a/photo.jpg"}`), 400, "neither URLs nor paths"},
		{posting("/", `{"inputs": "", "parameters": {"top_k": 1.5}}`), 400, "top_k"},
		{postingForm("/predict", "image", "photo.jpg"), 400, "no image"},
		{postingForm("/predict", "file1", file, "file2", file), 400, "several files"},
		{postingForm("/predict", slices.Repeat([]string{"a", "b"}, 64)...), 400, "64 fields"},
		{cut, 400, "malformed"},
		{withHeader(posting("/predict", file), "Content-Type", "multipart/form-data"), 400, "malformed"},
		{posting("/classify", file), 404, "/predict"},
		{httptest.NewRequest(http.MethodGet, "/predict", nil), 405, "POST"},
	} {
		wantRefusal(t, record(h, c.r), c.status, c.cause)
	}
	answerOf[[]predictionJSON](t, record(h, posting("/predict", file)))
	if _, err := New(h.model.served.Model, Options{MaxBytes: 1 << 62}); err == nil {
		t.Error("a limit that overflows is accepted")
	}
}

func TestHandlerAuthorizes(t *testing.T) {
	h := handlerOf(t, servedModel(t, infer.Options{}), Options{Authorize: func(*http.Request) error { return errors.New("a stranger") }})
	for _, r := range []*http.Request{posting("/", "x"), posting("/predict/", "x"), posting("/explain", "x"), httptest.NewRequest(http.MethodGet, "/model", nil)} {
		wantRefusal(t, record(h, r), http.StatusUnauthorized, "a stranger")
	}
	for _, path := range []string{"/", "/page.js", "/page.css", "/health"} {
		if w := record(h, httptest.NewRequest(http.MethodGet, path, nil)); w.Code != http.StatusOK || w.Body.Len() == 0 {
			t.Errorf("%s: status %d", path, w.Code)
		}
	}
}

func TestHandlerUnderAPrefix(t *testing.T) {
	h := handlerOf(t, servedModel(t, infer.Options{}), Options{})
	for _, prefix := range []string{"/a/pets", "/a/pets/"} {
		under := http.StripPrefix(prefix, h)
		answerOf[[]predictionJSON](t, record(under, posting("/a/pets/predict", noiseFile(1, 9, 9))))
		d := answerOf[descriptionJSON](t, record(under, httptest.NewRequest(http.MethodGet, "/a/pets/model", nil)))
		if len(d.Classes) != 7 || !strings.Contains(string(d.Input), `"fit":"crop"`) || d.MaxBytes != DefaultMaxBytes {
			t.Errorf("description %+v", d)
		}
		page := record(under, httptest.NewRequest(http.MethodGet, "/a/pets/?x=y", nil))
		if page.Body.String() != pageHTML || !strings.Contains(page.Header().Get("Content-Security-Policy"), "default-src 'none'") {
			t.Errorf("the page has status %d and %v", page.Code, page.Header())
		}
	}
	if w := record(http.StripPrefix("/a/pets", h), httptest.NewRequest(http.MethodGet, "/a/pets", nil)); w.Header().Get("Location") != "./pets/" {
		t.Errorf("without a slash: status %d, %v", w.Code, w.Header())
	}
}

// The file is 32 wide and 16 high, but its Exif says that the camera was turned.
func TestHandlerExplainsAnUprightPhoto(t *testing.T) {
	var file bytes.Buffer
	white := &image.Gray{Pix: bytes.Repeat([]byte{255}, 32*16), Stride: 32, Rect: image.Rect(0, 0, 32, 16)}
	if err := jpeg.Encode(&file, white, nil); err != nil {
		t.Fatal(err)
	}
	const turned = "\xff\xd8\xff\xe1\x00\x22Exif\x00\x00MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00\x06\x00\x00\x00\x00\x00\x00"
	photo, m := turned+file.String()[2:], servedModel(t, infer.Options{})
	h, top := handlerOf(t, m, Options{}), predicted(t, m, photo).Top(3)
	for path, want := range map[string]infer.Class{"/explain": top[0], fmt.Sprint("/explain?class=", top[1].Index): top[1], fmt.Sprint("/explain?index=", top[2].Index): top[2], "/explain?class=" + url.QueryEscape(top[2].Name): top[2]} {
		e := answerOf[explanationJSON](t, record(h, posting(path, photo)))
		if second := e.Predictions[1]; e.Label != want.Name || e.Class != want.Index || *second.Class != top[1].Index || second.Score != top[1].Probability {
			t.Errorf("%s explains %d %s, with %v", path, e.Class, e.Label, e.Predictions)
		}
		picture, err := jpeg.Decode(base64.NewDecoder(base64.StdEncoding, strings.NewReader(strings.TrimPrefix(e.Picture, "data:image/jpeg;base64,"))))
		if err != nil || picture.Bounds() != image.Rect(0, 0, pictureSide/2, pictureSide) {
			t.Fatalf("%s: the picture is not upright: %v", path, err)
		}
		for y, seen := range map[int]bool{170: false, 190: true, 530: true, 550: false} {
			if red, _, _, _ := picture.At(100, y).RGBA(); red>>8 > 120 != seen {
				t.Errorf("%s: row %d has red %d, but seen is %v", path, y, red>>8, seen)
			}
		}
	}
}

func FuzzHandler(f *testing.F) {
	h := handlerOf(f, servedModel(f, infer.Options{Threads: 1, MaxPixels: 1 << 12}), Options{})
	f.Add("", noiseFile(1, 3, 2))
	f.Add("", `{"inputs": "UDUgMSAxIDI1NQp4", "parameters": {"top_k": 1}}`)
	f.Add("multipart/form-data; boundary=b", "--b\r\nContent-Disposition: form-data; name=f; filename=f\r\n\r\nP5 1 1 255\nx\r\n--b--")
	f.Fuzz(func(t *testing.T, contentType, body string) {
		w := record(h, withHeader(posting("/predict", body), "Content-Type", contentType))
		if !slices.Contains([]int{200, 400, 413}, w.Code) || !json.Valid(w.Body.Bytes()) || strings.Contains(w.Body.String(), "its log") {
			t.Errorf("%d %s", w.Code, w.Body)
		}
	})
}
