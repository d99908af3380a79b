package augment

import (
	"bytes"
	"compress/gzip"
	"encoding/json"
	"fmt"
	"math"
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/digest"
	"convoy/internal/data/resize"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/transform"
)

// A reference has the moments of each pixel that a library's transform gives.
// python/tests/script/augment_cases.py writes them.
type reference struct {
	Steps, Wrong    string
	Draws           int
	Shape           [3]int
	Mean, Deviation []byte
}

func references(t *testing.T) (image []byte, cases []reference) {
	file, err := os.ReadFile("testdata/transforms.json.gz")
	if err != nil {
		t.Fatal(err)
	}
	var all struct {
		Image []byte
		Cases []reference
	}
	text, err := gzip.NewReader(bytes.NewReader(file))
	if err == nil {
		err = json.NewDecoder(text).Decode(&all)
	}
	if err != nil {
		t.Fatal(err)
	}
	return all.Image, all.Cases
}

// drawing returns a function that transforms an image as example i. Each result replaces the last.
func drawing(t testing.TB, text string, image []byte, g shape) func(i int) resize.Planes {
	list, err := transform.Parse(text)
	if err != nil {
		t.Fatal(err)
	}
	p, canvas, last := NewPipeline(list, 1), new(Canvas), resize.Planes{}
	return func(i int) resize.Planes {
		last = p.Apply(canvas, g.planes(append(last.Pixels[:0], image[:g.channels*g.height*g.width]...)), i%3, i)
		return last
	}
}

// compare allows for sampling errors, and for libraries that round down.
func (r reference) compare(draw func(int) resize.Planes) error {
	sums, squares := make([]int, len(r.Mean)), make([]int, len(r.Mean))
	for i := range r.Draws {
		image := draw(i)
		if got := [3]int{image.Channels, image.Height, image.Width}; got != r.Shape {
			return fmt.Errorf("shape %v, want %v", got, r.Shape)
		}
		for k, v := range image.Pixels {
			sums[k] += int(v)
			squares[k] += int(v) * int(v)
		}
	}
	n := float64(r.Draws)
	var difference, allowed float64
	for k, sum := range sums {
		mean, deviation := float64(sum)/n, float64(r.Deviation[k])
		if math.Abs(mean-float64(r.Mean[k])) > 1.5+4*deviation*math.Sqrt(2/n) {
			return fmt.Errorf("pixel %d has the mean %.1f, want %d", k, mean, r.Mean[k])
		}
		difference += math.Abs(math.Sqrt(float64(squares[k])/n-mean*mean) - deviation)
		allowed += 0.4 + 0.04*deviation
	}
	if difference > allowed {
		return fmt.Errorf("the deviations differ by %.0f in all, want at most %.0f", difference, allowed)
	}
	return nil
}

func TestStepsMatchTheLibraries(t *testing.T) {
	skip.Under(t, skip.Emulation, "TestStepsGolden shows that the pixels are the same")
	t.Parallel()
	image, cases := references(t)
	for i, r := range cases {
		g := shape{r.Shape[0], 14, 20}
		if err := r.compare(drawing(t, r.Steps, image, g)); err != nil {
			t.Errorf("case %d, %.200s: %v", i, r.Steps, err)
		}
		if r.compare(drawing(t, r.Wrong, image, g)) == nil {
			t.Errorf("case %d, %.200s: the wrong steps pass too", i, r.Steps)
		}
	}
}

// everyType returns lists in which each type of step occurs, and some extreme ones.
func everyType(t *testing.T) []string {
	texts := []string{
		"[{type: cutout, size: [3, 40], holes: [0, 3], fill: 7}]",
		"[{type: affine, shear: [90, 90], shear_y: [90, 90], scale: 0.001, padding_mode: reflect, filter: bilinear}]",
		"[{type: perspective, p: 1, distortion_scale: 1}]",
		"[{type: gaussian_blur, kernel_size: 255, sigma: [0, 99]}, {type: gaussian_blur, kernel_size: 3, sigma: 0}]",
		"[{type: random_crop, size: [2, 40], padding: 99, padding_mode: symmetric}, {type: random_crop, size: 2, padding: 9}]",
		"[{type: erasing, scale: 0, noise: 64}, {type: resized_crop, size: 1, scale: 0, ratio: 1000}]",
		"[{type: order, steps: [{type: transpose}, {type: order, steps: [{type: invert}, {type: pad, padding: 1}]}]}]",
	}
	_, cases := references(t)
	for _, r := range cases {
		texts = append(texts, r.Steps)
	}
	for _, kind := range transform.Types() {
		if !strings.Contains(strings.Join(texts, ""), "type: "+kind.Name+",") {
			t.Errorf("no case has the type %s", kind.Name)
		}
	}
	return texts
}

// The pixels are the same on every machine, and do not depend on what the memory held before.
func TestStepsGolden(t *testing.T) {
	var all []byte
	image := datafiles.Noise(1000)
	for _, text := range everyType(t) {
		for _, g := range []shape{{3, 17, 19}, {1, 1, 1}, {1, 9, 1}, {3, 2, 9}} {
			draw := drawing(t, text, image, g)
			first := slices.Clone(draw(0).Pixels)
			for i := range 12 {
				all = append(all, draw(i).Pixels...)
			}
			if !slices.Equal(draw(0).Pixels, first) {
				t.Errorf("%.200s on %v depends on earlier images", text, g)
			}
		}
	}
	const golden = "e57d59cf00db95d24024a2d4753952dde8912e76f84784f5c3d415d02efb26f8"
	if got := digest.Of(all).String(); got != golden {
		t.Errorf("digest %s, want %s", got, golden)
	}
}

func TestStepsAllocateNothing(t *testing.T) {
	skip.Under(t, skip.Emulation, "memory is allocated alike everywhere")
	for _, text := range everyType(t) {
		draw := drawing(t, text, datafiles.Noise(300), shape{3, 10, 10})
		if n := testenv.SteadyAllocs(func() { draw(0); draw(1); draw(2) }); n != 0 {
			t.Errorf("%.200s: %v allocations", text, n)
		}
	}
}

func TestStepsStopGrowing(t *testing.T) {
	for _, text := range []string{"[{type: resize, size: 50}]", "[" + strings.Repeat("{type: pad, padding: [1000, 0]}, ", 9) + "{type: invert}]"} {
		if got := drawing(t, text, make([]byte, 900), shape{1, 1, 900})(0); got.Width != transform.MaxSide(1) {
			t.Errorf("%s gives the width %d", text, got.Width)
		}
	}
}

func TestMirror(t *testing.T) {
	for width := 1; width < 40; width++ {
		row := datafiles.Noise(width)
		want := slices.Clone(row)
		slices.Reverse(want)
		mirror(row, width)
		if !slices.Equal(row, want) {
			t.Errorf("width %d: %v, want %v", width, row, want)
		}
	}
}

func BenchmarkSteps(b *testing.B) {
	for _, step := range []string{
		"resized_crop, size: 224", "transpose", "rotation, degrees: 30", "rotation, degrees: 30, filter: bilinear", "perspective",
		"color_jitter, hue: 0.1", "gaussian_blur, kernel_size: 23", "gaussian_noise", "rand_augment",
	} {
		b.Run(step, func(b *testing.B) {
			draw := drawing(b, "[{p: 1, type: "+step+"}]", datafiles.Noise(3*224*224), shape{3, 224, 224})
			for i := 0; b.Loop(); i++ {
				draw(i)
			}
		})
	}
}
