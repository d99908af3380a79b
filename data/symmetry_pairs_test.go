package data

import (
	"context"
	"errors"
	"math/rand/v2"
	"os"
	"slices"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/data/symmetry"
	"convoy/job"
)

// A signClass describes generated 32×32 images, each with an arrowhead at a random place in noise.
type signClass struct {
	images       int
	rightPercent int  // the share of the arrowheads that point right
	background   byte // the darkest value of the noise
	litFromRight bool // the background gets brighter from left to right
}

func leftSigns(images int) signClass   { return signClass{images: images} }
func rightSigns(images int) signClass  { return signClass{images: images, rightPercent: 100} }
func eitherSigns(images int) signClass { return signClass{images: images, rightPercent: 50} }

func (c signClass) draw(r *rand.Rand) []byte {
	pixels := make([]byte, 32*32)
	for p := range pixels {
		pixels[p] = c.background + byte(r.IntN(60))
		if c.litFromRight {
			pixels[p] += byte(p % 32)
		}
	}
	x, y, side := 8+r.IntN(16), 8+r.IntN(16), -1
	if r.IntN(100) < c.rightPercent {
		side = 1
	}
	for d := range 7 {
		pixels[32*(y-d)+x+side*(3-d)], pixels[32*(y+d)+x+side*(3-d)] = 255, 255
	}
	return pixels
}

// labelledImages is a split in memory.
type labelledImages struct {
	pixels [][]byte
	labels []int
}

func (s labelledImages) Len() int { return len(s.labels) }

func (s labelledImages) Example(i int, pixels []byte) int {
	copy(pixels, s.pixels[i])
	return s.labels[i]
}

func drawSigns(classes ...signClass) (s labelledImages) {
	r := rand.New(rand.NewPCG(1, 3))
	for label, c := range classes {
		for range c.images {
			s.pixels, s.labels = append(s.pixels, c.draw(r)), append(s.labels, label)
		}
	}
	return s
}

// importSigns completes a manifest with the shape of the signs. The test split always has a mirrored pair,
// which must not count.
func importSigns(t *testing.T, about Manifest, train labelledImages) *Set {
	t.Helper()
	about.Name, about.Channels, about.Height, about.Width = "signs", 1, 32, 32
	set, err := core.Import(about, train, drawSigns(leftSigns(20), rightSigns(20)))
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// checkMirroredClasses expects the two classes in want, or no pair if want is empty.
func checkMirroredClasses(t *testing.T, set *Set, want ...int) {
	t.Helper()
	pair, found, err := symmetry.MirroredClasses(t.Context(), set)
	if err != nil || found != (len(want) > 0) || found && !slices.Equal(pair[:], want) {
		t.Errorf("pair %v, found %t, error %v; want the classes %v", pair, found, err, want)
	}
}

func TestMirroredClasses(t *testing.T) {
	many := slices.Repeat([]signClass{eitherSigns(24)}, 100)
	many[17], many[80] = rightSigns(24), leftSigns(24)
	for name, c := range map[string]struct {
		classes []signClass
		want    []int
	}{
		"left and right":             {[]signClass{leftSigns(30), eitherSigns(30), rightSigns(30)}, []int{0, 2}},
		"small classes":              {[]signClass{leftSigns(10), rightSigns(10)}, []int{0, 1}},
		"unequal sizes":              {[]signClass{leftSigns(12), rightSigns(300)}, []int{0, 1}},
		"among many classes":         {many, []int{17, 80}},
		"the clearer of two":         {[]signClass{{images: 100, rightPercent: 80}, leftSigns(40), rightSigns(20)}, []int{1, 2}},
		"slightly different sources": {[]signClass{leftSigns(30), {images: 30, rightPercent: 100, background: 8}}, []int{0, 1}},

		"no direction":             {classes: []signClass{eitherSigns(60), eitherSigns(60)}},
		"one direction":            {classes: []signClass{leftSigns(60), eitherSigns(60)}},
		"a shared direction":       {classes: []signClass{leftSigns(60), leftSigns(60)}},
		"a slight tendency":        {classes: []signClass{{images: 100, rightPercent: 31}, {images: 100, rightPercent: 69}}},
		"different brightness":     {classes: []signClass{leftSigns(30), {images: 30, rightPercent: 100, background: 13}}},
		"shared lighting":          {classes: []signClass{{images: 60, litFromRight: true}, {images: 60, rightPercent: 100, litFromRight: true}}},
		"too few images":           {classes: []signClass{leftSigns(7), rightSigns(60)}},
		"weak evidence among many": {classes: slices.Concat(slices.Repeat([]signClass{eitherSigns(10)}, 100), []signClass{leftSigns(10), rightSigns(10)})},
	} {
		t.Run(name, func(t *testing.T) {
			checkMirroredClasses(t, importSigns(t, Manifest{Classes: len(c.classes)}, drawSigns(c.classes...)), c.want...)
		})
	}
}

func TestMirroredClassesWithSeveralLabels(t *testing.T) {
	// Class 0 occurs with both directions. Classes 1 and 2 are left and right.
	about := Manifest{Classes: 3, Target: job.TargetSeveral, LabelSets: [][]int32{{0, 1}, {0, 2}, {1}, {2}}}
	checkMirroredClasses(t, importSigns(t, about, drawSigns(leftSigns(15), rightSigns(15), leftSigns(15), rightSigns(15))), 1, 2)
}

func TestMirroredClassesIgnoresRegression(t *testing.T) {
	about := Manifest{Classes: 1, Target: job.TargetNumbers, Numbers: []float64{-1, 1}}
	checkMirroredClasses(t, importSigns(t, about, drawSigns(leftSigns(60), rightSigns(60))))
}

func TestMirroredClassesReportsCancellation(t *testing.T) {
	set := importSigns(t, Manifest{Classes: 2}, drawSigns(leftSigns(20), rightSigns(20)))
	ctx, cancel := context.WithCancel(t.Context())
	cancel()
	if _, found, err := symmetry.MirroredClasses(ctx, set); found || !errors.Is(err, context.Canceled) {
		t.Errorf("found %t, error %v; want the cancellation", found, err)
	}
}

// TestMirroredClassesInMNIST reads the real files where MNIST_DIR names their folder.
func TestMirroredClassesInMNIST(t *testing.T) {
	dir := os.Getenv("MNIST_DIR")
	if dir == "" {
		t.Skip("MNIST_DIR is not set")
	}
	mnist, err := Open("mnist", dir)
	if err != nil {
		t.Fatal(err)
	}
	checkMirroredClasses(t, mnist)

	// The later 3s become mirror images in an eleventh class.
	var digits labelledImages
	for i := range 1000 {
		pixels := make([]byte, 28*28)
		label := mnist.Train.Example(i, pixels)
		if label == 3 && i >= 500 {
			label = 10
			for row := range slices.Chunk(pixels, 28) {
				slices.Reverse(row)
			}
		}
		digits.pixels, digits.labels = append(digits.pixels, pixels), append(digits.labels, label)
	}
	set, err := core.Import(Manifest{Name: "digits-and-mirrored", Classes: 11, Channels: 1, Height: 28, Width: 28}, digits, digits)
	if err != nil {
		t.Fatal(err)
	}
	checkMirroredClasses(t, set, 3, 10)
}
