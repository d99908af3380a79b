package inspect

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"

	"convoy/data/imagefile"
	"convoy/infer"
	"convoy/internal/modelfile"
	"convoy/internal/numeric/measure"
	"convoy/internal/system/platform"
	"convoy/internal/text/printable"
	"convoy/kernels"
)

// Model returns the network for predictions, with the names and thresholds that are known by now.
func (t *Trained) Model(o infer.Options) (*infer.Model, error) {
	c, err := t.Card()
	if err != nil {
		return nil, err
	}
	return infer.New(modelfile.Model{Recipe: t.Recipe, Step: t.Step, Digest: t.Digest, Net: t.Net, Params: t.Params, Card: c}, o)
}

// Prediction is a class with its probability.
type Prediction struct {
	Class       int
	Name        string
	Probability float64
	// With several labels, a class is a Label of the image if its probability is above Threshold.
	Label     bool
	Threshold float64
}

// Predict returns the n most probable classes of each image, the most probable first and of equals
// the first class: the softmax of the scores (see nn.Pass.Examine). With several labels it is their
// sigmoid, and the list also has all further labels. Predict computes all images in one pass.
func (t *Trained) Predict(pool *kernels.Pool, images []*Image, n int) (all [][]Prediction) {
	inputs, scores := make([]float32, 0, len(images)*t.Net.Input().Len()), make([]float32, len(images)*t.Net.Classes())
	for _, p := range images {
		inputs = append(inputs, p.Input...)
	}
	t.viewer(pool, [][]int32{{}}).Examine(t.Params, inputs, nil, nil, scores)
	for row := range slices.Chunk(scores, t.Net.Classes()) {
		all = append(all, t.predictions(row, n))
	}
	return all
}

func (t *Trained) predictions(scores []float32, n int) (shown []Prediction) {
	list := make([]Prediction, len(scores))
	for c, p := range measure.Softmax(scores) {
		list[c] = Prediction{Class: c, Name: t.names[c], Probability: p}
		if t.Several() {
			list[c].Probability, list[c].Label = measure.Probability(scores[c]), scores[c] > t.threshold(c)
			list[c].Threshold = measure.Probability(t.threshold(c))
		}
	}
	slices.SortStableFunc(list, func(a, b Prediction) int { return cmp.Compare(b.Probability, a.Probability) })
	for i, p := range list {
		if i < n || p.Label {
			shown = append(shown, p)
		}
	}
	return shown
}

// Classified is an image file with its TopN most probable classes.
type Classified struct {
	*Image      // without its Input
	Predictions []Prediction
}

// Classify reads and classifies image files and the images in folders, as many at a time as fit
// into memory. It returns those that can be read, with the errors of the others.
func (t *Trained) Classify(ctx context.Context, pool *kernels.Pool, paths []string, o ImageOptions, progress func(done, total int)) (list []Classified, _ error) {
	var files []string
	var unread []error
	for _, path := range paths {
		some, err := ImageFiles(path)
		files, unread = append(files, some...), append(unread, err)
	}
	var images []*Image
	block := t.perPass(len(files))
	for i, file := range files {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		progress(i, len(files))
		if p, err := t.Image(file, o); err != nil {
			unread = append(unread, err)
		} else {
			images = append(images, p)
		}
		if len(images) == block || len(images) > 0 && i == len(files)-1 {
			for k, best := range t.Predict(pool, images, TopN) {
				images[k].Input = nil
				list = append(list, Classified{images[k], best})
			}
			images = nil
		}
	}
	return list, errors.Join(unread...)
}

// ImageFiles returns a folder's images in the order of their names, or path itself if it is
// not a folder.
func ImageFiles(path string) (files []string, _ error) {
	if info, err := os.Stat(path); err != nil || !info.IsDir() {
		return []string{path}, nil // reading it says what is wrong
	}
	entries, err := os.ReadDir(path)
	for _, e := range entries {
		if !e.IsDir() && e.Name()[0] != '.' && imagefile.HasEnding(e.Name()) {
			files = append(files, filepath.Join(path, e.Name()))
		}
	}
	switch {
	case err != nil || len(files) > 0:
		return files, err
	case slices.ContainsFunc(entries, os.DirEntry.IsDir):
		return nil, fmt.Errorf("folder %s has only folders in it: name one of them, or evaluate a whole data set with `coordinator model eval RUN --data %s`",
			printable.Text(path), platform.Quote(path))
	}
	return nil, fmt.Errorf("folder %s has no images: name an image file", printable.Text(path))
}
