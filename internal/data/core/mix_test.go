package core

import (
	"encoding/binary"
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
	"convoy/job"
	"convoy/nn"
)

// flat is images that have their label in every pixel.
type flat int

func (s flat) Len() int { return int(s) }

func (flat) Example(i int, pixels []byte) int {
	for k := range pixels {
		pixels[k] = byte(i)
	}
	return i
}

// The labels' weights are the shares of the image, and the first label has the larger one. Neither
// depends on the size of batches. An epoch of one example mixes it with itself.
func TestMix(t *testing.T) {
	for _, n := range []int{1, 41} {
		set := &Set{Manifest: Manifest{Train: n, Channels: 2, Height: 6, Width: 9}, Train: flat(n)}
		p, err := NewPreparation(set.Manifest, job.Input{Normalize: job.NormalizeRange, High: 255}, job.Augment{Mixup: 1, Cutmix: 1}, 1)
		if err != nil {
			t.Fatal(err)
		}
		whole := epochOf(p, set, n)
		var blended, pasted int
		for i, second := range whole.Second {
			image, mean := whole.Images[i*p.Len():][:p.Len()], 0.0
			for _, v := range image {
				mean += float64(v) / float64(p.Len())
			}
			want := (1-second.Weight)*float32(whole.Labels[i]) + second.Weight*float32(second.Label)
			if math.Abs(mean-float64(want)) > 1e-4 || second.Weight > 0.5 || n > 1 && second.Label == whole.Labels[i] {
				t.Errorf("example %d has the mean %v, and the labels %d and %+v", i, mean, whole.Labels[i], second)
			}
			if slices.Min(image) < slices.Max(image) {
				pasted++
			} else if second.Weight > 0 {
				blended++
			}
		}
		if min(blended, pasted) < n/4 {
			t.Errorf("%d of %d examples are blended and %d pasted, want half of each", blended, n, pasted)
		}
		for _, size := range []int{1, 3} {
			if b := epochOf(p, set, size); !slices.Equal(b.Images, whole.Images) || !slices.Equal(b.Labels, whole.Labels) || !slices.Equal(b.Second, whole.Second) {
				t.Errorf("batches of %d give other examples", size)
			}
		}
	}
}

// epochOf joins the batches of epoch 1.
func epochOf(p *Preparation, s *Set, size int) (all nn.Batch) {
	for b := range p.Epoch(s, 1, size) {
		b.Ready(0, len(b.Labels))
		all.Images, all.Labels, all.Second = append(all.Images, b.Images...), append(all.Labels, b.Labels...), append(all.Second, b.Second...)
	}
	return all
}

// noisePhotos is photos of noise, at least height × width pixels large.
type noisePhotos struct {
	flat
	channels, height, width int
	noise                   []byte
}

func newNoisePhotos(n, channels, height, width int) *noisePhotos {
	return &noisePhotos{flat(n), channels, height, width, datafiles.Noise(n + channels*(height+6)*(width+4))}
}

func (s *noisePhotos) Example(i int, pixels []byte) int {
	copy(pixels, s.noise[i:])
	return i
}

func (s *noisePhotos) Photo(i int, p *Photo) int {
	p.Height, p.Width = s.height+i%7, s.width+i%5
	p.Pixels = resize.Sized(p.Pixels, s.channels*p.Height*p.Width)
	return s.Example(i, p.Pixels)
}

var photoChanges = job.Augment{Flip: true, ResizedCrop: 0.08, Rotate: 10, Trivial: true, Mixup: 0.2, Cutmix: 1}

// The same bits on every machine, for grey and colour, with and without fitting.
func TestAugmentedDigest(t *testing.T) {
	const golden = "099894c8bfd51c4dca95fad8dabc652f1d9c26ab3b05d0d0f63b998f0586c8a6"
	var all []byte
	for _, channels := range []int{1, 3} {
		for _, fit := range []string{"", job.FitCrop} {
			set := &Set{Manifest: Manifest{Train: 151, Channels: channels, Height: 20, Width: 24}, Train: newNoisePhotos(151, channels, 20, 24)}
			p, err := NewPreparation(set.Manifest, job.Input{Height: 17, Width: 18, Fit: fit, Normalize: job.NormalizeImageNet}, photoChanges, 7)
			if err != nil {
				t.Fatal(err)
			}
			b := epochOf(p, set, 32)
			for _, values := range []any{b.Images, b.Labels, b.Second} {
				if all, err = binary.Append(all, binary.LittleEndian, values); err != nil {
					t.Fatal(err)
				}
			}
		}
	}
	if got := digest.Of(all).String(); got != golden {
		t.Errorf("digest %s, want %s", got, golden)
	}
}

// preparer returns a function that prepares and mixes the next n of 1000 photos.
func preparer(t testing.TB, a job.Augment, side, n int) func() {
	m := Manifest{Train: 1000, Channels: 3, Height: side, Width: side}
	p, err := NewPreparation(m, job.Input{Fit: job.FitCrop, Normalize: job.NormalizeImageNet}, a, 1)
	if err != nil {
		t.Fatal(err)
	}
	photos, order, first := newNoisePhotos(m.Train, 3, side*8/7, side*3/2), NewOrder(m, 0, 1, 0), 0
	indices, images, labels, second := make([]int, n), make([]float32, n*p.Len()), make([]int32, n), make([]nn.SecondLabel, n)
	return func() {
		for k := range indices {
			indices[k] = order.At(first + k)
		}
		p.Train(photos, 0, indices, images, labels)
		if p.Mixes() {
			p.Mix(photos, &order, 0, first, images, labels, second)
		}
		first = (first + n) % m.Train
	}
}

func TestAugmentingAllocatesNothing(t *testing.T) {
	prepare := preparer(t, photoChanges, 14, 125)
	epoch := func() { // the buffers grow in the first
		for range 8 {
			prepare()
		}
	}
	if n := testenv.FewAllocs(epoch); n > 0 {
		t.Errorf("%v allocations", n)
	}
}

// An operation is a pair of photos at 224 pixels, without decoding them.
func BenchmarkAugment(b *testing.B) {
	for name, a := range map[string]job.Augment{
		"none": {}, "resized_crop": {ResizedCrop: 0.08}, "rotate": {Rotate: 10}, "trivial": {Trivial: true},
		"mixup": {Mixup: 0.2}, "cutmix": {Cutmix: 1}, "all": photoChanges,
	} {
		b.Run(name, func(b *testing.B) {
			prepare := preparer(b, a, 224, 2)
			for b.Loop() {
				prepare()
			}
			b.ReportMetric(b.Elapsed().Seconds()*1000/float64(2*b.N), "ms/image")
		})
	}
}
