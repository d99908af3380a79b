package web

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"html/template"
	"image"
	"image/jpeg"
	"net/http"
	"os"
	"path/filepath"

	"convoy/api"
	"convoy/internal/data/dataset"
	"convoy/internal/data/decode"
	"convoy/internal/data/imagefile"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/system/bounded"
	"convoy/internal/text/printable"
)

// Limits of an enlarged photo.
const (
	enlargedSide     = 1600 // pixels
	losslessPixels   = 512 * 512
	maxOriginalBytes = 256 << 20
)

// An enlargement is the answer that assets/review.js reads.
type enlargement struct {
	Image template.URL `json:"image"`
	Note  string       `json:"note"`
}

// enlarge answers with a large picture of an example, or with an error as plain text. It makes one at a
// time, because the process may be training.
func (p *Page) enlarge(w http.ResponseWriter, r *http.Request) {
	select {
	case p.enlarging <- struct{}{}:
	case <-r.Context().Done():
		return
	}
	large, err := func() (enlargement, error) {
		defer func() { <-p.enlarging }()
		return p.newVisit(r.Context(), "", r.URL.Query()).enlarged()
	}()
	if err != nil {
		http.Error(w, err.Error(), httpStatus(err))
		return
	}
	w.Header().Set("Content-Type", "application/json")
	_ = json.NewEncoder(w).Encode(large) // the browser may have left
}

// enlarged prefers the original file. Watch-only visitors get only what the run has stored.
func (v *visit) enlarged() (enlargement, error) {
	j := v.status(v.Query.Get("job"))
	if j == nil || !v.mayOpen(j, new(string)) {
		return enlargement{}, cmp.Or(v.Problem, errNoAnswer)
	}
	e, err := v.example(j)
	if err != nil {
		return enlargement{}, err
	}
	note := "This is the copy that the run has stored."
	if v.page.Local && !v.Visitor.WatchOnly && e.file != "" {
		img, err := e.original(j)
		if err == nil {
			return enlargementOf(img, "")
		}
		note += " The original cannot be shown: " + printable.Text(err.Error()) + "."
	}
	stored, err := scoring.Pictures(e.set, []scoring.Mistake{{Position: e.Position}}, enlargedSide)
	if err != nil {
		return enlargement{}, err
	}
	return enlargementOf(stored[0], note)
}

// original reads the example's file with the run's intensity window and background.
func (e example) original(j *api.JobStatus) (image.Image, error) {
	source, err := sourceOf(j)
	if err != nil {
		return nil, err
	}
	path, err := e.pathIn(source.Dir)
	if err != nil {
		return nil, err
	}
	header, err := decode.Header(path)
	if err != nil {
		return nil, err
	}
	height, width := header.Height, header.Width
	if height*width > photoPixels() {
		return nil, fmt.Errorf("its %d×%d pixels are too many", width, height)
	}
	content, err := bounded.ReadFile(path, decode.MaxImageFile)
	if err != nil {
		return nil, err
	}
	form := dataset.Form{Background: cmp.Or(imagefile.Background(source.Background), imagefile.White), Values: e.set.Manifest.Values}
	if side := max(height, width); side > enlargedSide {
		form.Height, form.Width = max(1, height*enlargedSide/side), max(1, width*enlargedSide/side)
	}
	pixels, shape, err := decode.Image(form, bytes.NewReader(content), int64(len(content)))
	if err != nil {
		return nil, err
	}
	return picture.Map(lists.Map(pixels, func(v byte) float32 { return float32(v) }), shape.Height, shape.Width, 0, 255), nil
}

// pathIn returns the example's file in a set's folder, or beside a set that is a file.
func (e example) pathIn(dir string) (string, error) {
	if info, err := os.Stat(dir); err == nil && !info.IsDir() {
		dir = filepath.Dir(dir)
	}
	below := filepath.FromSlash(e.file)
	path := filepath.Join(dir, below)
	switch info, err := os.Stat(path); {
	case err != nil || !filepath.IsLocal(below) || !info.Mode().IsRegular():
		return "", errors.New("it has been moved, or is not a file of its own in the data set's folder")
	case info.Size() > maxOriginalBytes:
		return "", errors.New("its file is too large")
	}
	return path, nil
}

func enlargementOf(img image.Image, note string) (enlargement, error) {
	if size := img.Bounds().Size(); size.X*size.Y <= losslessPixels {
		var png encoder
		url := png.url(img)
		return enlargement{url, note}, png.err
	}
	var b bytes.Buffer
	err := jpeg.Encode(&b, img, &jpeg.Options{Quality: 92})
	return enlargement{template.URL("data:image/jpeg;base64," + base64.StdEncoding.EncodeToString(b.Bytes())), note}, err
}
