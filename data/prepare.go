package data

import (
	"encoding/binary"
	"fmt"
	"math"
	"sync"

	"convoy/job"
)

// A Preparation converts a set's examples to a network's inputs, as a recipe
// requires. In training it first changes an example at random (job.Augment).
// Then it resizes the image, adds the border and converts the bytes to floats
// (job.Input). The random numbers depend only on the seed, the epoch and the
// example's index, so every worker gets the same bits.
//
// It is safe for concurrent use. It allocates memory only when more goroutines
// use it at the same time than before.
type Preparation struct {
	channels, height, width int // size of the set's images
	augment                 augmenter
	seed                    uint64
	resizer                 *Resizer // nil if the size stays the same
	pad                     int
	toHeight, toWidth       int           // size including the border
	values                  []pixelValues // by channel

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
	image, other []byte // the image, and a buffer for its next version
	resized      []byte
	words        []uint64
}

// NewPreparation returns the preparation for the set that m describes.
// in.Normalize must not be job.NormalizeAuto.
func NewPreparation(m Manifest, in job.Input, a job.Augment, seed uint64) (*Preparation, error) {
	d := m.ForRecipe()
	p := &Preparation{channels: m.Channels, height: m.Height, width: m.Width, pad: in.Pad, seed: seed}
	p.augment = newAugmenter(a, p.channels, p.height, p.width, seed)
	p.augment.mean = meanColour(m)
	p.toHeight, p.toWidth = in.Size(d)
	if h, w := in.Resized(d); h != m.Height || w != m.Width {
		p.resizer = NewResizer(m.Height, m.Width, h, w)
	}
	var err error
	p.values, err = valuesOf(m, in)
	return p, err
}

// Len returns the number of floats in one input: channels × height × width.
func (p *Preparation) Len() int { return p.channels * p.toHeight * p.toWidth }

// Train prepares the training examples in indices as they are in epoch. It
// writes Len floats for each into images, channel by channel and row by row,
// and the labels into labels.
func (p *Preparation) Train(s Split, epoch int, indices []int, images []float32, labels []int32) {
	p.fill(s, indices, images, labels, func(w *workspace, i int) { p.augment.apply(w, epoch, i) })
}

// Evaluate is like Train, but for an evaluation: it changes nothing at random.
func (p *Preparation) Evaluate(s Split, indices []int, images []float32, labels []int32) {
	p.fill(s, indices, images, labels, func(*workspace, int) {})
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
		labels[k] = int32(s.Example(i, w.image))
		change(w, i)
		p.floats(w, images[k*size:(k+1)*size])
	}
}

// Image prepares one image of the set's size as for an evaluation and writes
// Len floats into dst.
func (p *Preparation) Image(pixels []byte, dst []float32) {
	w := p.take()
	defer p.give(w)
	if len(pixels) != len(w.image) || len(dst) != p.Len() {
		panic(fmt.Sprintf("data: prepare %d bytes in %d floats: want %d and %d", len(pixels), len(dst), len(w.image), p.Len()))
	}
	copy(w.image, pixels)
	p.floats(w, dst)
}

// Change applies the random changes of epoch to the pixels of training example
// i, in place. It does not resize them.
func (p *Preparation) Change(epoch, i int, pixels []byte) {
	w := p.take()
	defer p.give(w)
	if copy(w.image, pixels) != len(w.image) || len(pixels) != len(w.image) {
		panic(fmt.Sprintf("data: change %d bytes, want %d", len(pixels), len(w.image)))
	}
	p.augment.apply(w, epoch, i)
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
		values, src, out := &p.values[c], pixels[c*from:(c+1)*from], dst[c*area:(c+1)*area]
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

// pixelValues maps the 256 values of a pixel to floats. planes holds the
// floats' bytes separately, in little-endian order.
type pixelValues struct {
	of     [256]float32
	planes [4][256]byte
}

func newPixelValues(of [256]float32) pixelValues {
	v := pixelValues{of: of}
	for i, f := range of {
		for k := range v.planes {
			v.planes[k][i] = byte(math.Float32bits(f) >> (8 * k))
		}
	}
	return v
}

// lookUp sets out[i] = v.of[src[i]].
func lookUp(out []float32, src []byte, v *pixelValues) {
	out = out[:len(src)]
	done := lookUpBlocks(out, src, v)
	src, out = src[done:], out[done:]
	for ; len(src) >= 8; src, out = src[8:], out[8:] {
		b, eight := binary.LittleEndian.Uint64(src), (*[8]float32)(out)
		eight[0], eight[1] = v.of[byte(b)], v.of[byte(b>>8)]
		eight[2], eight[3] = v.of[byte(b>>16)], v.of[byte(b>>24)]
		eight[4], eight[5] = v.of[byte(b>>32)], v.of[byte(b>>40)]
		eight[6], eight[7] = v.of[byte(b>>48)], v.of[byte(b>>56)]
	}
	for i, b := range src {
		out[i] = v.of[b]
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
	size := p.channels * p.height * p.width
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

// valuesOf returns the floats for each channel's pixel values.
func valuesOf(m Manifest, in job.Input) ([]pixelValues, error) {
	values := make([]pixelValues, m.Channels)
	mean, deviation := m.Moments()
	if in.Normalize == job.NormalizeImageNet {
		var err error
		if mean, deviation, err = ImageNetMoments(m.Channels); err != nil {
			return nil, err
		}
	}
	for c := range values {
		if in.Normalize == job.NormalizeSet && deviation[c] == 0 {
			return nil, fmt.Errorf("data set %s: channel %d has one value in all training examples and cannot be normalised by its deviation: set input.normalize to %s", m.Name, c, job.NormalizeUnit)
		}
		var of [256]float32
		for v := range of {
			x := float64(v) / 255
			switch in.Normalize {
			case job.NormalizeUnit:
				// Divide as ToTensor does. Multiplying by 1/255 would change
				// the last bit.
				of[v] = float32(v) / 255
			case job.NormalizeSet, job.NormalizeImageNet:
				of[v] = float32((x - mean[c]) / deviation[c])
			case job.NormalizeRange:
				low, high := float64(in.Low), float64(in.High)
				of[v] = float32(low + float64(x*(high-low)))
			default:
				panic(fmt.Sprintf("data: normalise by %q", in.Normalize))
			}
		}
		values[c] = newPixelValues(of)
	}
	return values, nil
}

// ImageNetMoments returns the mean and the deviation of each channel that torchvision's
// pretrained networks expect. Grey images get the means over the colours.
func ImageNetMoments(channels int) (mean, deviation []float64, err error) {
	switch channels {
	case 1:
		return []float64{0.449}, []float64{0.226}, nil
	case 3:
		return []float64{0.485, 0.456, 0.406}, []float64{0.229, 0.224, 0.225}, nil
	}
	return nil, nil, fmt.Errorf("input.normalize %s needs images of 1 or 3 channels, not %d: set it to %s", job.NormalizeImageNet, channels, job.NormalizeSet)
}
