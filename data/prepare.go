package data

import (
	"fmt"
	"sync"

	"convoy/data/internal/resize"
	"convoy/job"
)

// A Preparation converts a set's examples to a network's inputs, as a recipe
// requires. In training it first changes an example at random (job.Augment).
// Then it resizes the image, adds the border and converts the bytes to floats
// (job.Input). With job.Input.Fit it resizes first, and changes the fitted
// image. The random numbers depend only on the seed, the epoch and the
// example's index, so every worker gets the same bits.
//
// It is safe for concurrent use. It allocates memory only when more goroutines
// use it at the same time than before, or for a larger photo.
type Preparation struct {
	channels, height, width int     // size of the set's images
	fitter                  *fitter // nil without job.Input.Fit
	augment                 augmenter
	seed                    uint64
	resizer                 *Resizer // nil if the size stays the same
	pad                     int
	toHeight, toWidth       int           // size including the border
	values                  []pixelValues // by channel of the input
	reversed                bool          // the input has the channels in reverse order

	lock sync.Mutex
	free []*workspace
}

// A prefetcher is a split that can prefetch an example's pixels into the cache. An
// epoch's order is random, and waiting for each small image in turn takes
// longer than preparing it.
type prefetcher interface{ prefetch(i int) }

// prefetchedBytes is the largest image that is prefetched. For larger images the
// processor's own prefetching suffices.
const prefetchedBytes = 4 << 10

// workspace is the memory for preparing one example.
type workspace struct {
	partner      partner
	packed       []uint64 // the image while it is warped
	photo        Photo    // the example before it is fitted
	scaler       resize.Scaler
	image, other []byte // the image, and a buffer for its next version
	resized      []byte
	words        []uint64
}

// NewPreparation returns the preparation for the set that m describes.
// in.Normalize must not be job.NormalizeAuto.
func NewPreparation(m Manifest, in job.Input, a job.Augment, seed uint64) (*Preparation, error) {
	d := m.ForRecipe()
	p := &Preparation{channels: m.Channels, height: m.Height, width: m.Width, pad: in.Pad, seed: seed, reversed: in.Order == job.OrderBGR}
	p.toHeight, p.toWidth = in.Size(d)
	if in.Fit != "" {
		p.fitter = newFitter(in, d)
	} else if h, w := in.Resized(d); h != m.Height || w != m.Width {
		p.resizer = NewResizer(m.Height, m.Width, h, w)
	}
	height, width := p.ChangedSize()
	p.augment = newAugmenter(a, p.channels, height, width, seed)
	p.augment.mean = meanColour(m)
	var err error
	p.values, err = valuesOf(m, in)
	return p, err
}

// Len returns the number of floats in one input: channels × height × width.
func (p *Preparation) Len() int { return p.channels * p.toHeight * p.toWidth }

// ChangedSize returns the size of the image that augmentation changes: the fitted one with
// job.Input.Fit, otherwise the set's.
func (p *Preparation) ChangedSize() (height, width int) {
	if p.fitter != nil {
		return p.fitter.height, p.fitter.width
	}
	return p.height, p.width
}

// Train prepares the training examples in indices as they are in epoch. It
// writes Len floats for each into images, channel by channel and row by row,
// and the labels into labels.
func (p *Preparation) Train(s Split, epoch int, indices []int, images []float32, labels []int32) {
	p.fill(s, indices, images, labels, func(w *workspace, i int) { p.change(w, epoch, i) })
}

// Evaluate is like Train, but for an evaluation: it changes nothing at random.
func (p *Preparation) Evaluate(s Split, indices []int, images []float32, labels []int32) {
	p.fill(s, indices, images, labels, func(w *workspace, _ int) { p.fit(w) })
}

func (p *Preparation) fill(s Split, indices []int, images []float32, labels []int32, change func(w *workspace, i int)) {
	size := p.Len()
	if len(labels) != len(indices) || len(images) != size*len(indices) {
		panic(fmt.Sprintf("data: prepare %d examples in %d floats and %d labels: want %d floats each", len(indices), len(images), len(labels), size))
	}
	w := p.take()
	defer p.give(w)
	if f, ok := s.(prefetcher); ok && len(w.image) <= prefetchedBytes {
		for _, i := range indices {
			f.prefetch(i)
		}
	}
	for k, i := range indices {
		labels[k] = int32(p.read(w, s, i))
		change(w, i)
		p.floats(w, images[k*size:(k+1)*size])
	}
}

// read reads example i and returns its label. It goes to w.photo if it will be fitted, otherwise
// to w.image.
func (p *Preparation) read(w *workspace, s Split, i int) (label int) {
	if p.fitter == nil {
		return s.Example(i, w.image)
	}
	if photos, ok := s.(Photos); ok {
		return photos.Photo(i, &w.photo)
	}
	w.photo = Photo{Pixels: resize.Sized(w.photo.Pixels, p.channels*p.height*p.width), Height: p.height, Width: p.width}
	return s.Example(i, w.photo.Pixels)
}

// fit leaves the example that was read in w.image, as an evaluation sees it.
func (p *Preparation) fit(w *workspace) {
	if p.fitter != nil {
		p.fitter.whole(w)
	}
}

// change leaves the example that was read in w.image, as training example i is in epoch.
func (p *Preparation) change(w *workspace, epoch, i int) {
	if p.augment.ResizedCrop > 0 {
		p.resizedCrop(w, epoch, i)
	} else {
		p.fit(w)
	}
	p.augment.apply(w, epoch, i)
}

// Image prepares one image of the set's size as for an evaluation and writes
// Len floats into dst.
func (p *Preparation) Image(pixels []byte, dst []float32) {
	p.Photo(Photo{Pixels: pixels, Height: p.height, Width: p.width}, dst)
}

// Photo is Image for a photo of any size. Without job.Input.Fit it takes the
// centre, like the Example of Photos.
func (p *Preparation) Photo(photo Photo, dst []float32) {
	if len(dst) != p.Len() {
		panic(fmt.Sprintf("data: prepare an image in %d floats: want %d", len(dst), p.Len()))
	}
	w := p.take()
	defer p.give(w)
	p.put(w, photo)
	p.fit(w)
	p.floats(w, dst)
}

// put copies a photo to where read would leave it.
func (p *Preparation) put(w *workspace, photo Photo) {
	if len(photo.Pixels) != p.channels*photo.Height*photo.Width {
		panic(fmt.Sprintf("data: prepare %d bytes as %d×%d×%d", len(photo.Pixels), p.channels, photo.Height, photo.Width))
	}
	if p.fitter == nil && photo.Height == p.height && photo.Width == p.width {
		copy(w.image, photo.Pixels)
		return
	}
	if p.fitter == nil {
		work := photoWork{whole: photo.planes(p.channels)}
		work.centre(resize.Planes{Pixels: w.image, Channels: p.channels, Height: p.height, Width: p.width})
		return
	}
	w.photo = Photo{Pixels: append(w.photo.Pixels[:0], photo.Pixels...), Height: photo.Height, Width: photo.Width}
}

// Change applies the random changes of epoch to the pixels of training example
// i, in place. It does not resize them, so ChangedSize must be the set's size.
func (p *Preparation) Change(epoch, i int, pixels []byte) {
	w := p.take()
	defer p.give(w)
	if len(pixels) != len(w.image) {
		panic(fmt.Sprintf("data: change %d bytes, want %d", len(pixels), len(w.image)))
	}
	p.put(w, Photo{Pixels: pixels, Height: p.height, Width: p.width})
	p.change(w, epoch, i)
	copy(pixels, w.image)
}

// floats resizes the image in w and converts it to floats.
func (p *Preparation) floats(w *workspace, dst []float32) {
	pixels := w.image
	if p.resizer != nil {
		p.resizer.Resize(w.resized, pixels, w.words)
		pixels = w.resized
	}
	area := p.toHeight * p.toWidth
	from := len(pixels) / p.channels
	for c := range p.channels {
		plane := c
		if p.reversed {
			plane = p.channels - 1 - c
		}
		values, src, out := &p.values[c], pixels[plane*from:][:from], dst[c*area:(c+1)*area]
		if p.pad == 0 {
			lookUp(out, src, values)
			continue
		}
		p.bordered(out, src, values)
	}
}

// bordered does the same as lookUp and adds the border.
func (p *Preparation) bordered(out []float32, src []byte, values *pixelValues) {
	for i := range out {
		out[i] = values.of[0]
	}
	width := p.toWidth - 2*p.pad
	for y := p.pad; y < p.toHeight-p.pad; y++ {
		lookUp(out[y*p.toWidth+p.pad:][:width], src[(y-p.pad)*width:][:width], values)
	}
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
	w := &workspace{image: make([]byte, size), other: make([]byte, size)}
	if p.resizer != nil {
		w.resized = make([]byte, p.channels*(p.toHeight-2*p.pad)*(p.toWidth-2*p.pad))
		w.words = make([]uint64, p.resizer.Work())
	}
	return w
}

func (p *Preparation) give(w *workspace) {
	p.lock.Lock()
	defer p.lock.Unlock()
	p.free = append(p.free, w)
}
