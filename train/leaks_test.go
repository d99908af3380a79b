//go:build long

package train_test

import (
	"bytes"
	"fmt"
	"image"
	"image/jpeg"
	"math/rand/v2"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/evaluate/cautions"
	"convoy/internal/lists"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/train"
)

// A look is what the images of one source have in common: 8 × 8 random levels.
type look [64]float64

func newLook(random *rand.Rand) (l look) {
	for i := range l {
		l[i] = 128 + 50*random.NormFloat64()
	}
	return l
}

// image shows the look at a size, with this much noise of its own.
func (l look) image(random *rand.Rand, side int, noise float64) *image.Gray {
	m := image.NewGray(image.Rect(0, 0, side, side))
	for i := range m.Pix {
		m.Pix[i] = byte(min(max(l[i/side*8/side*8+i%side*8/side]+noise*random.NormFloat64(), 0), 255))
	}
	return m
}

func (l look) turned() (t look) {
	for i, v := range l {
		t[(7-i%8)*8+i/8] = v
	}
	return t
}

func savedAsJPEG(t *testing.T, m image.Image, quality int) []byte {
	var b bytes.Buffer
	if err := jpeg.Encode(&b, m, &jpeg.Options{Quality: quality}); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

// relatedImages returns a set whose sources have arbitrary labels, and several images each. The seed chooses what
// shows that: a column, the paths, or only the pixels. In the last kind the set has its own splits, and half of its
// test images are copies of training images.
func relatedImages(t *testing.T, seed uint64) map[string][]byte {
	random, files, table := rand.New(rand.NewPCG(seed, 127)), map[string][]byte{}, "file,patient_id,label\n"
	for source := range 60 + random.IntN(60) {
		l, label := newLook(random), "ab"[random.IntN(2)]
		for k := range 3 + random.IntN(4) {
			name := fmt.Sprintf("%016x", random.Uint64())
			switch seed % 5 {
			case 0:
				files[name+".png"] = datafiles.PNG(t, l.image(random, 32, 20))
				table += fmt.Sprintf("%s.png,P%03d,%c\n", name, source, label)
			case 1:
				files[fmt.Sprintf("%c/patient%d_%d.png", label, source, k)] = datafiles.PNG(t, l.image(random, 32, 20))
			case 2:
				files[fmt.Sprintf("%c/%s.jpg", label, name)] = savedAsJPEG(t, l.image(random, 32+16*(k%2), 0), 95-5*k)
			case 3:
				files[fmt.Sprintf("%c/%s.jpg", label, name)] = savedAsJPEG(t, l.image(random, 32, 0), 95-5*k)
				if k%2 == 1 {
					l = l.turned()
				}
			case 4:
				split := "train"
				if source%6 == 0 || k == 0 {
					split = "test"
				}
				files[fmt.Sprintf("%s/%c/%s.jpg", split, label, name)] = savedAsJPEG(t, l.image(random, 32, 0), 95-5*k)
			}
		}
	}
	if seed%5 == 0 {
		files["labels.csv"] = []byte(table)
	}
	return files
}

// intervalOf trains a network that can learn each source by heart, and returns the interval that its result reports.
func intervalOf(t *testing.T, dir, keys string) (accuracy, low, high float64) {
	const text = `{model: {layers: [{type: avgpool, kernel: 4}, {type: flatten}, {type: linear, out: 64}, {type: relu}, {type: linear, out: 2}]},
  data: {dir: %q%s}, input: {resize: 32, normalize: dataset}, epochs: 12, batch: 32, micro_batches: 1, optimizer: {lr: 0.05, momentum: 0.9}}`
	file, err := job.Parse(fmt.Appendf(nil, text, dir, keys), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	res, err := train.Run(t.Context(), file, train.Options{Dir: filepath.Join(t.TempDir(), "run"), Threads: 1})
	if err != nil {
		t.Fatal(err)
	}
	few := lists.Find(res.Cautions, func(c cautions.Caution) bool { return c.Kind == cautions.FewExamples })
	if len(few.Interval) != 2 {
		t.Fatalf("no interval among %+v", res.Cautions)
	}
	return res.TestAccuracy, few.Interval[0], few.Interval[1]
}

// No network can learn arbitrary labels, so an honest 95 % interval contains 50 % in about 95 % of the sets.
func TestIntervalsContainChance(t *testing.T) {
	skip.Long(t)
	const sets, wanted = 50, 44
	var missed []string
	for seed := range uint64(sets) {
		dir := datafiles.Write(t, relatedImages(t, seed))
		if accuracy, low, high := intervalOf(t, dir, ""); low > 0.5 || high < 0.5 {
			missed = append(missed, fmt.Sprintf("set %d: %.2f (%.2f to %.2f)", seed, accuracy, low, high))
		}
		if seed >= 5 {
			continue
		}
		accuracy, low, _ := intervalOf(t, dir, ", copies: ignore, group_column: none")
		if t.Logf("set %d has the accuracy %.2f if it may leak", seed, accuracy); low <= 0.5 {
			t.Errorf("the network does not profit from the leaks of set %d, so the test shows nothing", seed)
		}
	}
	t.Logf("%d of %d intervals contain chance", sets-len(missed), sets)
	if sets-len(missed) < wanted {
		t.Errorf("want %d; these do not:\n%s", wanted, strings.Join(missed, "\n"))
	}
}
