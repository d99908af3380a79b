package commands

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"math/rand/v2"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
	"convoy/internal/numeric/measure"
	"convoy/internal/runs"
	"convoy/internal/test/skip"
	"convoy/job"
)

// glowing writes a noisy picture in which the colours are bright whose bits are set: 1 is red.
func glowing(t *testing.T, path string, colours, side int, seed uint64) {
	t.Helper()
	img, random := image.NewRGBA(image.Rect(0, 0, side, side)), rand.New(rand.NewPCG(seed, uint64(colours)))
	for i := range img.Pix {
		img.Pix[i] = byte(random.IntN(100) + 150*(colours>>(i%4)&1))
		if i%4 == 3 {
			img.Pix[i] = 255
		}
	}
	b, err := picture.PNG(img)
	if err == nil {
		err = os.MkdirAll(filepath.Dir(path), 0o755)
	}
	if err == nil {
		err = os.WriteFile(path, b, 0o644)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// says runs a command, and checks its exit code and its stdout and stderr together.
func says(t *testing.T, wantCode int, line string, texts ...string) {
	t.Helper()
	code, stdout, stderr := ran(t, strings.Fields(line)...)
	all := strings.Join(strings.Fields(stdout+stderr), " ")
	if code != wantCode || slices.ContainsFunc(texts, func(text string) bool { return !strings.Contains(all, text) }) {
		t.Errorf("%s exits with %d, want %d and %q:\n%s%s", line, code, wantCode, texts, stdout, stderr)
	}
}

const quickly = " --lr 0.01 --batch 8 --epochs 4 --threads 1 -o json"

func TestEvalOnFolders(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	for colours, class := range map[int]string{1: "apple", 2: "frog", 4: "sky"} {
		for i := range 30 {
			glowing(t, fmt.Sprintf("old/%s/%d.png", class, i), colours, 16, uint64(i/2)) // each has a copy
		}
	}
	glowing(t, "old/sky/frog.png", 2, 16, 99)
	for i := range 12 {
		glowing(t, fmt.Sprintf("new/Sky/%d.png", i), 4, 20+i, 100)
		glowing(t, fmt.Sprintf("new/frogs/%d.png", i), 2, 16, 100)
		glowing(t, fmt.Sprintf("one/frog/%d.png", i), 2, 40, 100)
		glowing(t, fmt.Sprintf("none/apples/%d.png", i), 1, 16, 100)
	}
	for _, copies := range []string{job.CopiesTogether, job.CopiesIgnore} {
		result, _ := trained(t, strings.Fields("train --model lenet-relu --data old --set data.validation=0.2 --set data.copies="+copies+" --out "+copies+quickly)...)
		e := evaluationOf(t, copies, "--data", "old")
		if !reflect.DeepEqual(e, evaluationOf(t, copies)) || *e.TestLoss != result.TestLoss || len(e.TestMetrics) != 2 || !reflect.DeepEqual(e.TestMetrics, result.TestMetrics) {
			t.Errorf("copies %s: the job's own folder gives %+v, the run %+v", copies, e, result)
		}
	}
	if err := os.Rename("old", "moved"); err != nil {
		t.Fatal(err)
	}
	says(t, 0, "model eval ignore --data moved", "moved is the data set that the network was trained on", "test examples")
	says(t, 0, "model eval together --split all --mistakes-picture m.png", "all 91 examples", "MARGIN sky/frog.png sky frog", "repeats the labels", "--folds 5")
	if b, err := os.ReadFile("m.png"); err != nil {
		t.Error(err)
	} else if size, err := png.DecodeConfig(bytes.NewReader(b)); err != nil || size.Height < picture.AlbumSide {
		t.Errorf("the picture has %+v, %v", size, err)
	}
	says(t, 0, "model eval together --data new", "12 of 24 examples", "balanced accuracy 100.00 %", `"frogs" (did you mean "frog"?)`)
	says(t, 0, "model eval together --data one --split train", "all 12 examples", "frog 12 100.00 % 100.00 %")
	says(t, 2, "model eval together --data none", `"apples" (did you mean "apple"?), and the network has "apple", "frog", "sky"`)
	says(t, 0, "model predict together --data none one/frog/0.png", "% frog", "does not name the classes")
	says(t, 2, "model eval together --confusion a.png --mistakes-picture ./a.png", "the same file")
	command(t, "model", "export", "together", "--data", "new", "-o", "m.onnx")
	if b, err := os.ReadFile("m.onnx"); err != nil || !bytes.Contains(b, []byte(`["apple","frog","sky"]`)) {
		t.Errorf("the export does not have the network's names; %v", err)
	}
}

// mixtures is a split whose label has a bit for each colour that is bright. Each tenth label is wrong.
type mixtures int

var mixtureLabels = [][]int32{{}, {0}, {0, 1}, {1}}

func (m mixtures) Len() int { return int(m) }

func (m mixtures) Example(i int, pixels []byte) int {
	random := rand.New(rand.NewPCG(uint64(m), uint64(i)))
	for k := range pixels {
		if pixels[k] = byte(random.IntN(100)); slices.Contains(mixtureLabels[i%4], int32(3*k/len(pixels))) {
			pixels[k] += 150
		}
	}
	return (i + i%10/9) % 4
}

// importMixtures writes an imported set with several labels.
func importMixtures(t *testing.T, dir string) {
	t.Helper()
	set, err := core.Import(data.Manifest{
		Name: "mixtures", Classes: 2, ClassNames: []string{"red", "green"}, Channels: 3, Height: 16, Width: 16,
		Target: job.TargetSeveral, LabelSets: mixtureLabels,
	}, mixtures(160), mixtures(40))
	if err != nil {
		t.Fatal(err)
	}
	store, err := core.OpenStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	for _, s := range set.Manifest.Shards {
		b, err := set.Shard(s)
		if err == nil {
			err = store.Put(s.Digest(), b)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	if err := store.PutManifest(set.Manifest); err != nil {
		t.Fatal(err)
	}
}

func TestUsingSeveralLabels(t *testing.T) {
	skip.Long(t)
	t.Chdir(t.TempDir())
	importMixtures(t, "set")
	trained(t, strings.Fields("train --model lenet-relu --data set --set data.validation=0.25 --set thresholds=best --out run"+quickly+" --epochs 10")...)
	var final *api.LedgerRow
	for row, err := range runs.Open("run").Rows(t.Context(), 0) {
		if final = row; err != nil {
			t.Fatal(err)
		}
	}
	command(t, "job", "model", "run", "-o", "alone.safetensors")
	threshold := measure.Probability(final.Measured.Thresholds[0])
	for _, e := range []evaluate.EvaluationJSON{evaluationOf(t, "run"), evaluationOf(t, "alone.safetensors", "--data", "set")} {
		if e.LossSum != final.LossSum || e.Correct != int(final.Correct) || !reflect.DeepEqual(e.TestMetrics, scoring.MetricsOf(api.ScoresOf(final))) ||
			*e.Classes[0].Threshold != threshold || threshold == 0.5 || len(e.Mistakes) == 0 || e.Mistakes[0].Index%10 != 9 {
			t.Errorf("%+v, but the run recorded %v", e, final)
		}
	}
	glowing(t, "new/red/a.png", 1, 30, 0)
	glowing(t, "new/green/both.png", 3, 20, 0)
	glowing(t, "dark.png", 0, 16, 0)
	says(t, 0, "model eval run --data new", "mAP", "micro F1", "THRESHOLD", "green/both.png green predicted red", "one label for each image")
	says(t, 2, "model eval run --confusion c.png", "multi-label model has no confusion matrix")
	says(t, 0, "model predict run dark.png new/red", "no class is above its threshold", "red ← label")
	says(t, 0, "model predict alone.safetensors dark.png --data set -o json", `"labels": []`, fmt.Sprint(threshold))
	says(t, 0, "model predict run dark.png new/green -o csv", "error dark.png,,, ", "both.png,red,0.", "both.png,green,0.")
	says(t, 0, "model features run dark.png --layer 1 -o maps.png", "layer 1")
	says(t, 0, "model summary run", "2 classes")
	for file, from := range map[string]string{"m.onnx": "run", "m.safetensors": "alone.safetensors --data set"} {
		says(t, 0, "model export "+from+" -o "+file)
		if b, err := os.ReadFile(file); err != nil || !bytes.Contains(b, []byte("sigmoid")) || !bytes.Contains(b, fmt.Append(nil, threshold)) {
			t.Errorf("%s does not have the sigmoid and the threshold %v; %v", file, threshold, err)
		}
	}
}
