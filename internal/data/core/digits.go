package core

import (
	_ "embed"
	"runtime"
	"sync"
	"sync/atomic"

	"convoy/internal/data/digits"
	"convoy/internal/data/shard"
	"convoy/internal/numeric/floats"
)

//go:generate go test -run TestDigitsManifest -update .

// DigitsManifest is the digest of the built-in set's manifest. A test draws
// every example and compares.
const DigitsManifest = "82c0ac9df6402e42b2d6c0ac3e95150cc4832ecd1e1f645fb4bfabed50faba85"

//go:embed digits.json
var digitsManifest []byte

// Digits returns the built-in set: 60,000 + 10,000 images that look like
// handwritten digits, 28×28, white on black as in MNIST. All classes have about
// the same number of examples. Example i of a split is a pure function of i: a
// random glyph, distorted and drawn at random. An example is
// drawn when it is first needed, in about 15 µs (4 µs with AVX-512), and then
// kept. The whole process shares one set.
func Digits() *Set { return digitsSet() }

var digitsSet = sync.OnceValue(func() *Set {
	m, err := ParseManifest(digitsManifest)
	if err != nil {
		panic(err) // the manifest is part of the program
	}
	return &Set{Manifest: m, Train: newDrawn(0, m.Train), Test: newDrawn(1, m.Test)}
})

// DrawAhead uses the time before training starts: it renders training examples on all cores until
// the first one is requested. It does nothing if s is not the built-in set.
func (s *Set) DrawAhead() {
	if d, ok := s.Train.(*drawn); ok {
		for range runtime.GOMAXPROCS(0) {
			go d.drawAhead()
		}
	}
}

// drawn is a split of the built-in set, drawn on demand.
type drawn struct {
	split  uint64
	there  []atomic.Uint64 // a bit for each example that is drawn; the bits fit in the cache, once does not
	once   []sync.Once
	pixels func() []byte // made on first use: most processes want only the manifest
	labels []uint8

	ahead atomic.Int64 // number of examples that drawAhead has started
	asked atomic.Bool  // whether an example has been requested
}

func newDrawn(split uint64, n int) *drawn {
	pixels := sync.OnceValue(func() []byte {
		return floats.Bytes(floats.Make(n * digits.Size / 4)) // huge pages, since they are first written to between steps
	})
	return &drawn{split: split, there: make([]atomic.Uint64, (n+63)/64), once: make([]sync.Once, n), pixels: pixels, labels: make([]uint8, n)}
}

func (d *drawn) Len() int { return len(d.labels) }

func (d *drawn) Example(i int, pixels []byte) int {
	if !d.asked.Load() {
		d.asked.Store(true)
	}
	copy(pixels[:digits.Size], d.draw(i))
	return int(d.labels[i])
}

func (d *drawn) Prefetch(i int) {
	shard.Prefetch(d.pixels()[i*digits.Size : (i+1)*digits.Size])
	shard.Prefetch(d.labels[i : i+1])
}

// draw returns example i. It draws the example if that has not happened yet.
func (d *drawn) draw(i int) []byte {
	kept := d.pixels()[i*digits.Size : (i+1)*digits.Size]
	there, bit := &d.there[i/64], uint64(1)<<(i%64)
	if there.Load()&bit == 0 {
		d.once[i].Do(func() {
			d.labels[i] = digits.Draw(d.split, i, kept)
			there.Or(bit)
		})
	}
	return kept
}

func (d *drawn) drawAhead() {
	for !d.asked.Load() {
		i := int(d.ahead.Add(1)) - 1
		if i >= d.Len() {
			return
		}
		d.draw(i)
		runtime.Gosched() // let other goroutines run
	}
}
