package core

import (
	"cmp"
	"fmt"
	"slices"
	"sync"

	"convoy/internal/data/augment"
	"convoy/internal/data/preprocess"
	"convoy/internal/data/resize"
	"convoy/internal/transform"
	"convoy/job"
)

// A Preparation converts a set's examples to a network's inputs, as a recipe
// requires. In training it first augments an example (job.Augment). Then it
// resizes the image, adds the border and converts the bytes to floats
// (job.Input). With job.Input.Fit it resizes first, and augments the fitted
// image. job.Augment.Transforms come before all that, and replace the fit if they give
// the input's size. The random numbers depend only on the seed, the epoch and the
// example's index, so the result is the same on every worker.
//
// It is safe for concurrent use. It allocates memory only when more goroutines
// use it at the same time than before, or for a larger photo.
type Preparation struct {
	channels, height, width int // size of the set's images
	toHeight, toWidth       int // of the input, with its border
	steps                   *preprocess.Examples
	augment                 augment.Augmenter
	transforms              *augment.Pipeline // nil without job.Augment.Transforms
	evaluation              *Preparation      // prepares unchanged examples if the transforms need other steps; else nil
	seed                    uint64
	fitUsed                 string // see FitOf
	numbered                bool   // see NumberExamples

	lock sync.Mutex
	free []*workspace
}

// A prefetcher is a split that can prefetch an example's pixels into the cache. An
// epoch's order is random, and waiting for each small image in turn takes
// longer than preparing it.
type prefetcher interface{ Prefetch(i int) }

// prefetchedBytes is the largest image that is prefetched. For larger images the
// processor's own prefetching suffices.
const prefetchedBytes = 4 << 10

// workspace is the memory for preparing one example.
type workspace struct {
	augment.Work
	steps   preprocess.Work
	partner partner
	canvas  augment.Canvas
	photo   Photo // the example before it is fitted
}

// NewPreparation returns the preparation for the set that m describes.
// in.Normalize must not be job.NormalizeAuto.
func NewPreparation(m Manifest, in job.Input, a job.Augment, seed uint64) (*Preparation, error) {
	mean, deviation, err := InputMoments(m, in)
	if err != nil {
		return nil, err
	}
	p := EvaluationOf(m.ForRecipe(), in, mean, deviation)
	if a.Transforms != "" {
		list, err := transform.Parse(a.Transforms)
		if err = cmp.Or(err, list.Fits(m.Channels, 0, 0)); err != nil {
			return nil, err
		}
		if in.Fit == "" {
			evaluation := p
			p = EvaluationOf(m.ForRecipe(), withFit(in, m), mean, deviation)
			p.evaluation = evaluation
		}
		p.transforms = augment.NewPipeline(list, seed)
	}
	p.seed = seed
	height, width := p.ChangedSize()
	colour, _ := m.Moments()
	p.augment = augment.New(a, p.channels, height, width, seed, colour)
	return p, nil
}

// withFit gives an input the fit that does to an image of any size what an evaluation does to the set's.
func withFit(in job.Input, m Manifest) job.Input {
	in.Height, in.Width = in.Resized(m.ForRecipe())
	in.Fit = job.FitSquash
	if m.HasPhotos() {
		in.Fit = job.FitCrop
	}
	return in
}

// EvaluationOf returns a Preparation that needs no manifest, and cannot prepare examples for training.
// mean and deviation are the InputMoments of in.
func EvaluationOf(d job.Data, in job.Input, mean, deviation []float64) *Preparation {
	p := &Preparation{channels: d.Channels, height: d.Height, width: d.Width, steps: preprocess.ForExamples(in, d, mean, deviation)}
	p.toHeight, p.toWidth = in.Size(d)
	p.fitUsed = fitUsed(in, d)
	return p
}

// InputMoments describes a normalisation as (pixel ÷ 255 − mean) ÷ deviation, for each channel in
// the order of the network's input. in.Normalize must not be job.NormalizeAuto.
func InputMoments(m Manifest, in job.Input) (mean, deviation []float64, err error) {
	return preprocess.Moments(in, m.Channels, func() (mean, deviation []float64, err error) {
		mean, deviation = m.Moments()
		if c := slices.Index(deviation, 0); c >= 0 {
			err = fmt.Errorf("data set %s: channel %d has one value in all training examples and cannot be normalised by its deviation: set input.normalize to %s", m.Name, c, job.NormalizeUnit)
		}
		return mean, deviation, err
	})
}

// Len returns the number of floats in one input: channels × height × width.
func (p *Preparation) Len() int { return p.steps.Len() }

// ChangedSize returns the size of the image that augmentation changes: the fitted one with
// job.Input.Fit or job.Augment.Transforms, otherwise the set's.
func (p *Preparation) ChangedSize() (height, width int) { return p.steps.FittedSize() }

// Train prepares the training examples in indices as they are in epoch. It
// writes Len floats for each into images, channel by channel and row by row,
// and the labels into labels.
func (p *Preparation) Train(s Split, epoch int, indices []int, images []float32, labels []int32) {
	p.fill(s, indices, images, labels, func(w *workspace, i int) int {
		label := p.read(w, s, i)
		p.change(w, epoch, i)
		if p.numbered {
			return i
		}
		return label
	})
}

// NumberExamples makes Train and Mix give each example's index in place of its label. Call it before
// p is used.
func NumberExamples(p *Preparation) { p.numbered = true }

// Evaluate is like Train, but for an evaluation: it applies no augmentation, and takes the photos
// that Manifest.Fitted has for its input.
func (p *Preparation) Evaluate(s Split, indices []int, images []float32, labels []int32) {
	p = cmp.Or(p.evaluation, p)
	photos, ownSizes := s.(photoSplit)
	p.fill(s, indices, images, labels, func(w *workspace, i int) (label int) {
		fitted := false
		if ownSizes && p.steps.Fits() {
			label, fitted = photos.read(i, p.fitUsed, &w.photo)
		} else {
			label = p.read(w, s, i)
		}
		if fitted {
			copy(w.Image, w.photo.Pixels)
		} else {
			p.fit(w)
		}
		return label
	})
}

// fill calls load to leave each example in w.Image and to get its label.
func (p *Preparation) fill(s Split, indices []int, images []float32, labels []int32, load func(w *workspace, i int) int) {
	size := p.Len()
	if len(labels) != len(indices) || len(images) != size*len(indices) {
		panic(fmt.Sprintf("data: prepare %d examples in %d floats and %d labels: want %d floats each", len(indices), len(images), len(labels), size))
	}
	w := p.take()
	defer p.give(w)
	if f, ok := s.(prefetcher); ok && len(w.Image) <= prefetchedBytes {
		for _, i := range indices {
			f.Prefetch(i)
		}
	}
	for k, i := range indices {
		labels[k] = int32(load(w, i))
		p.steps.Floats(&w.steps, images[k*size:(k+1)*size], w.Image)
	}
}

// read reads example i and returns its label. It goes to w.photo if it will be fitted, otherwise
// to w.Image.
func (p *Preparation) read(w *workspace, s Split, i int) (label int) {
	if !p.steps.Fits() {
		return s.Example(i, w.Image)
	}
	if photos, ok := s.(Photos); ok {
		return photos.Photo(i, &w.photo)
	}
	w.photo = Photo{Pixels: resize.Sized(w.photo.Pixels, p.channels*p.height*p.width), Height: p.height, Width: p.width}
	return s.Example(i, w.photo.Pixels)
}

// fit leaves the example that was read in w.Image, as an evaluation sees it.
func (p *Preparation) fit(w *workspace) {
	if p.steps.Fits() {
		p.steps.Fit(&w.steps, w.Image, w.photo.planes(p.channels))
	}
}

// change leaves the example that was read in w.Image, as training example i is in epoch.
func (p *Preparation) change(w *workspace, epoch, i int) {
	fitted := p.transforms != nil && p.transform(w, epoch, i)
	switch {
	case p.augment.ResizedCrop > 0:
		p.resizedCrop(w, epoch, i)
	case fitted:
		copy(w.Image, w.photo.Pixels)
	default:
		p.fit(w)
	}
	p.augment.Apply(&w.Work, epoch, i)
}

// transform applies the transforms to w.photo, and reports whether it then has the fitted size.
func (p *Preparation) transform(w *workspace, epoch, i int) (fitted bool) {
	result := p.transforms.Apply(&w.canvas, w.photo.planes(p.channels), epoch, i)
	w.photo = Photo{result.Pixels, result.Height, result.Width}
	height, width := p.ChangedSize()
	return result.Height == height && result.Width == width
}

// resizedCrop leaves a random box of the example that was read in w.Image, in place of fit. Without
// job.Input.Fit the box gets the set's size, at which all changes are made.
func (p *Preparation) resizedCrop(w *workspace, epoch, i int) {
	if p.steps.Fits() {
		p.steps.Box(&w.steps, w.Image, w.photo.planes(p.channels), p.augment.Box(epoch, i, w.photo.Height, w.photo.Width))
		return
	}
	w.Image, w.Other = w.Other, w.Image
	dst, src := Photo{w.Image, p.height, p.width}, Photo{w.Other, p.height, p.width}
	w.steps.Scaler.Box(dst.planes(p.channels), src.planes(p.channels), p.augment.Box(epoch, i, p.height, p.width), resize.Bilinear)
}

// Mirrors reports whether job.Augment.Flip flips training example i in an epoch.
func (p *Preparation) Mirrors(epoch, i int) bool { return p.augment.Flips(epoch, i) }

// Image prepares one image of the set's size as for an evaluation and writes
// Len floats into dst.
func (p *Preparation) Image(pixels []byte, dst []float32) {
	p.Photo(Photo{Pixels: pixels, Height: p.height, Width: p.width}, dst)
}

// Photo is Image for a photo of any size. Without job.Input.Fit it takes the
// centre, like the Example of Photos.
func (p *Preparation) Photo(photo Photo, dst []float32) {
	p = cmp.Or(p.evaluation, p)
	if len(dst) != p.Len() {
		panic(fmt.Sprintf("data: prepare an image in %d floats: want %d", len(dst), p.Len()))
	}
	w := p.take()
	defer p.give(w)
	p.put(w, photo)
	p.fit(w)
	p.steps.Floats(&w.steps, dst, w.Image)
}

// put copies a photo to where read would leave it.
func (p *Preparation) put(w *workspace, photo Photo) {
	if len(photo.Pixels) != p.channels*photo.Height*photo.Width {
		panic(fmt.Sprintf("data: prepare %d bytes as %d×%d×%d", len(photo.Pixels), p.channels, photo.Height, photo.Width))
	}
	if !p.steps.Fits() {
		p.steps.Fit(&w.steps, w.Image, photo.planes(p.channels))
		return
	}
	w.photo = Photo{Pixels: append(w.photo.Pixels[:0], photo.Pixels...), Height: photo.Height, Width: photo.Width}
}

// Change applies the augmentation of epoch to the pixels of training example i,
// in place. It does not resize them, so ChangedSize must be the set's size.
func (p *Preparation) Change(epoch, i int, pixels []byte) {
	w := p.take()
	defer p.give(w)
	if len(pixels) != len(w.Image) {
		panic(fmt.Sprintf("data: change %d bytes, want %d", len(pixels), len(w.Image)))
	}
	p.put(w, Photo{Pixels: pixels, Height: p.height, Width: p.width})
	p.change(w, epoch, i)
	copy(pixels, w.Image)
}

// take returns an unused workspace.
func (p *Preparation) take() *workspace {
	p.lock.Lock()
	defer p.lock.Unlock()
	if n := len(p.free); n > 0 {
		w := p.free[n-1]
		p.free = p.free[:n-1]
		return w
	}
	height, width := p.ChangedSize()
	size := p.channels * height * width
	return &workspace{Work: augment.Work{Image: make([]byte, size), Other: make([]byte, size)}}
}

func (p *Preparation) give(w *workspace) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.free = append(p.free, w)
}
