package train_test

import (
	"bytes"
	"flag"
	"fmt"
	"image"
	"image/color"
	"image/jpeg"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/infer"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/target"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/train"
	"convoy/weights"
)

var update = flag.Bool("update", false, "write the model and the images of package infer's tests")

const patternsJob = `model:
  layers:
    - {type: conv, out: 8, kernel: 3, padding: 1, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: maxpool, kernel: 2}
    - {type: conv, out: 16, kernel: 3, padding: 1}
    - {type: relu}
    - {type: gap}
    - {type: linear, out: 3}
data: {dir: ., validation: none, copies: ignore}
epochs: 2
batch: 6
micro_batches: 1
optimizer: {lr: 0.05}
`

// patterns describes a folder of images.
type patterns struct {
	sizes   [][2]int // height and width, by turns
	grey    bool
	several bool
}

var (
	patternNames = []string{"bars", "checks", "stripes"}
	// Stored photos of these sizes are reduced, kept, enlarged and very long. The height of the last
	// shrinks much more than its width.
	ownSizes = [][2]int{{150, 200}, {30, 36}, {97, 61}, {20, 24}, {26, 240}, {64, 64}, {130, 34}}
)

// file returns image i of a class, as JPEG or PNG. Some are grey, have transparent pixels, or
// must be turned upright.
func (p patterns) file(t *testing.T, class, i int) (ending string, _ []byte) {
	size := p.sizes[i%len(p.sizes)]
	period, noise := max(2, min(size[0], size[1])/(6+i%3)), datafiles.Noise(size[0]*size[1] + i)[i:]
	colours, grey := image.NewNRGBA(image.Rect(0, 0, size[1], size[0])), image.NewGray(image.Rect(0, 0, size[1], size[0]))
	for at, n := range noise {
		y, x := at/size[1], at%size[1]
		v := byte([]int{x / period, x/period + y/period, y / period}[class]%2*150+i) + n/8
		colours.SetNRGBA(x, y, color.NRGBA{v, v + byte(i%4*9), v/2 + n/4, 255 - byte(i%4/3*(x%64))})
		grey.Pix[at] = v
	}
	m := image.Image(colours)
	if p.grey || i%5 == 4 {
		m = grey
	}
	if i%2 == 1 {
		return ".png", datafiles.PNG(t, m)
	}
	var b bytes.Buffer
	if err := jpeg.Encode(&b, m, nil); err != nil {
		t.Fatal(err)
	}
	if len(p.sizes) == 1 || class != 1 || i < 14 {
		return ".jpg", b.Bytes()
	}
	const turned = "\xff\xe1\x00\x22Exif\x00\x00MM\x00*\x00\x00\x00\x08\x00\x01\x01\x12\x00\x03\x00\x00\x00\x01\x00\x06\x00\x00\x00\x00\x00\x00"
	return ".jpg", slices.Concat(b.Bytes()[:2], []byte(turned), b.Bytes()[2:])
}

// write returns the folder, and its test images.
func (p patterns) write(t *testing.T) (dir string, tests []string) {
	files, table := map[string][]byte{}, "file,labels,split\n"
	for class, name := range patternNames {
		for i := range 19 {
			ending, file := p.file(t, class, i)
			split := []string{"train", "test"}[i/12]
			path := fmt.Sprintf("%s/%s/%02d%s", split, name, i, ending)
			if files[path] = file; split == "test" {
				tests = append(tests, path)
			}
			table += fmt.Sprintf("%s,%s;%s,%s\n", path, name, patternNames[i%3], split)
		}
	}
	if p.several {
		files["labels.csv"] = []byte(table)
	}
	dir = datafiles.Write(t, files)
	for i, path := range tests {
		tests[i] = filepath.Join(dir, path)
	}
	return dir, tests
}

// TestInferHasTheBitsOfTheEvaluation: the original files of the test examples get the scores that
// the job's last evaluation had, from every file of its model and in batches of any size.
func TestInferHasTheBitsOfTheEvaluation(t *testing.T) {
	skip.Long(t)
	photos, oneSize := patterns{sizes: ownSizes}, [][2]int{{70, 26}}
	for name, c := range map[string]struct {
		set  patterns
		keys string
	}{
		"crop":           {photos, "input.resize=24; input.fit=crop; input.crop_pct=0.875; input.filter=bicubic; input.normalize=imagenet; epochs=30"},
		"pad":            {photos, "input.resize=20x28; input.fit=pad; input.pad=2; input.order=bgr; data.background=black; average.decay=0.5"},
		"squashed":       {photos, "input.resize=24; input.normalize=dataset; data.background=black"},
		"as they are":    {patterns{sizes: oneSize}, "evaluation.flip=true; evaluation.shift=1"},
		"resized":        {patterns{sizes: oneSize}, "input.resize=20; input.normalize=range; input.low=-1; input.high=1"},
		"fitted":         {patterns{sizes: oneSize}, "input.resize=20; input.fit=squash"},
		"grey":           {patterns{sizes: oneSize, grey: true}, "input.normalize=dataset"},
		"grey photos":    {patterns{sizes: ownSizes, grey: true}, "input.resize=24; input.fit=crop; input.normalize=dataset"},
		"several labels": {patterns{sizes: ownSizes, several: true}, "input.resize=24; input.fit=crop"},
		"stages":         {photos, "input.resize=24; input.fit=crop; stages=[{freeze: [\"0\"]}]; average.decay=0.5; checkpoint={every: 4,keep: 9}"},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			dir, tests := c.set.write(t)
			file, err := job.Parse([]byte(patternsJob), filepath.Join(dir, "job.yaml"))
			must(t, err)
			for key := range strings.SplitSeq(c.keys+"; data.dir="+dir, "; ") {
				must(t, file.Set(key))
			}
			if c.set.several {
				must(t, file.Set("data.labels="+filepath.Join(dir, "labels.csv")))
			}
			result, err := train.Run(t.Context(), file, train.Options{Dir: filepath.Join(t.TempDir(), "run"), Threads: 1})
			must(t, err)
			want := byImage(evaluated(t, result))
			for _, m := range modelsOf(t, result) {
				for _, batch := range []int{1, 3, len(tests)} {
					if got := byImage(scored(t, m, tests, batch)); !reflect.DeepEqual(got, want) {
						t.Fatalf("in batches of %d:\n%v\nthe evaluation had\n%v", batch, got, want)
					}
				}
				if d := m.Describe(); !slices.Equal(d.Classes, patternNames) || d.MultiLabel != c.set.several {
					t.Errorf("%+v", d)
				}
			}
			checkCheckpoints(t, result.Dir, tests[:1])
			if *update && name == "crop" {
				copyForInfer(t, result.ModelFile, tests)
			}
		})
	}
}

// byImage returns the scores of each image, sorted: an import chooses the order of its examples.
func byImage(scores []float32) [][]float32 {
	return slices.SortedFunc(slices.Chunk(scores, len(patternNames)), slices.Compare)
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// evaluated returns the scores of the test examples as a worker computes them from the run's shards.
// They must give the loss that the job has recorded.
func evaluated(t *testing.T, result *train.Result) []float32 {
	network, err := scoring.Open(result.ModelFile)
	must(t, err)
	set, err := network.Set()
	must(t, err)
	in, err := models.InputOf(network.Recipe)
	must(t, err)
	p, err := data.NewPreparation(set.Manifest, in, job.Augment{}, 0)
	must(t, err)
	n := set.Test.Len()
	indices, images, labels := make([]int, n), make([]float32, n*p.Len()), make([]int32, n)
	for i := range indices {
		indices[i] = i
	}
	p.Evaluate(set.Test, indices, images, labels)
	pass := network.Net.NewPass(kernels.NewPoolOnDemand(1))
	if network.Kind() == target.Several {
		pass.SetTargets(nn.Targets{Sets: set.Manifest.LabelSets})
	}
	losses, scores := make([]float64, n), make([]float32, n*network.Net.Classes())
	pass.Viewer(network.Recipe.Views(network.Step)).Examine(network.Params, images, labels, losses, scores)
	if loss := nn.SumLosses(losses, []int{0, n}) / float64(n); loss != result.TestLoss {
		t.Fatalf("loss %v, the job recorded %v", loss, result.TestLoss)
	}
	return scores
}

// modelsOf opens a run's model and its export.
func modelsOf(t *testing.T, result *train.Result) []*infer.Model {
	m, err := infer.Open(result.ModelFile, infer.Options{Threads: 1})
	must(t, err)
	file, _, err := weights.Export(result.Dir, weights.Safetensors, nil)
	must(t, err)
	exported, err := infer.Read(bytes.NewReader(file), infer.Options{Threads: 3})
	must(t, err)
	return []*infer.Model{m, exported}
}

func scored(t *testing.T, m *infer.Model, paths []string, batch int) (scores []float32) {
	for some := range slices.Chunk(paths, batch) {
		var inputs []*infer.Input
		for _, path := range some {
			in, err := m.Prepare(t.Context(), infer.File(path))
			must(t, err)
			inputs = append(inputs, in)
		}
		answers, err := m.Score(t.Context(), inputs...)
		must(t, err)
		for _, a := range answers {
			scores = append(scores, a.Scores...)
		}
	}
	return scores
}

// checkCheckpoints compares infer's reader, which keeps no slots, with the one that loads whole states.
func checkCheckpoints(t *testing.T, run string, paths []string) {
	must(t, filepath.WalkDir(run, func(path string, _ fs.DirEntry, err error) error {
		if err != nil || filepath.Ext(path) != ".safetensors" {
			return err
		}
		light, err := infer.Open(path, infer.Options{})
		must(t, err)
		network, err := scoring.Open(path)
		must(t, err)
		state, err := models.ZerosFor(network.Recipe)
		must(t, err)
		_, err = checkpoint.Load(path, state)
		must(t, err)
		network.Params = state.Model()
		whole, err := network.Model(infer.Options{})
		must(t, err)
		if got, want := scored(t, light, paths, 1), scored(t, whole, paths, 1); !slices.Equal(got, want) {
			t.Errorf("%s gives %v, want %v", path, got, want)
		}
		return nil
	}))
}

func copyForInfer(t *testing.T, model string, tests []string) {
	for name, from := range map[string]string{
		"patterns.safetensors": model, "bars.jpg": tests[4], "checks.png": tests[7+3], "stripes.jpg": tests[14+2], "tall.png": tests[14+1],
	} {
		content, err := os.ReadFile(from)
		must(t, err)
		must(t, os.WriteFile(filepath.Join("..", "infer", "testdata", name), content, 0o644))
	}
}
