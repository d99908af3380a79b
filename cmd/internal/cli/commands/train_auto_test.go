package commands

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"image"
	"image/jpeg"
	"image/png"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/internal/data/core"
	"convoy/internal/formats/picture"
	"convoy/internal/lists"
	"convoy/internal/prepare"
	"convoy/internal/runs"
	"convoy/internal/test/hubtest"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/kernels/gpu"
	"convoy/nn"
	"convoy/train"
)

// withTinyBackbones replaces the backbones of the model auto by networks of one convolution, with random weights
// on a stand-in for Hugging Face. It returns the server of the first.
func withTinyBackbones(t *testing.T) *hubtest.Server {
	all := zoo.All
	t.Cleanup(func() { zoo.All = all })
	zoo.All = slices.Clone(all)
	publish := func(name string, head func(classes int) nn.Layer, files map[string][]byte) *hubtest.Server {
		m := &zoo.All[slices.IndexFunc(all, func(m zoo.Model) bool { return m.Name == name })]
		m.Names = zoo.Names{Timm: m.Names.Timm, Transformers: m.Names.Transformers}
		m.Layers = func(classes int) nn.Chain {
			return nn.Chain{
				nn.Named{Name: "encoder.layer.9", Layer: nn.Conv{Out: 128, Kernel: 14, Stride: 14}},
				nn.ReLU{},
				nn.GlobalAvgPool{},
				nn.Named{Name: "classifier", Layer: head(classes)},
			}
		}
		files["model.safetensors"] = randomWeights(t, m.Layers(1000))
		m.Pretrained = zoo.Pin{Repository: "org/" + name, Commit: hubtest.Commit, Input: m.Pretrained.Input, SHA256: fmt.Sprintf("%x", sha256.Sum256(files["model.safetensors"]))}
		return hubtest.Start(t, m.Pretrained.Repository, files)
	}
	const imageNet = `[0.485, 0.456, 0.406], "%sstd": [0.229, 0.224, 0.225]`
	second := publish("mobilenet-v3-large", func(classes int) nn.Layer { return nn.Linear{Out: classes} }, map[string][]byte{
		"config.json": fmt.Appendf(nil, `{"architecture": "mobilenetv3_large_100", "pretrained_cfg": {"input_size": [3, 224, 224], "interpolation": "bicubic",
"crop_pct": 0.875, "crop_mode": "center", "mean": `+imageNet+`}}`, ""),
	})
	first := publish("dinov2-small", func(classes int) nn.Layer { return nn.StandardizedLinear{Out: classes} }, map[string][]byte{
		"config.json": []byte(`{"model_type": "dinov2", "hidden_size": 384, "num_hidden_layers": 12, "num_attention_heads": 6, "image_size": 518, "patch_size": 14}`),
		"preprocessor_config.json": fmt.Appendf(nil, `{"image_processor_type": "BitImageProcessor", "do_resize": true, "size": {"shortest_edge": 256}, "resample": 3,
"do_center_crop": true, "crop_size": {"height": 224, "width": 224}, "do_normalize": true, "image_mean": `+imageNet+`}`, "image_"),
	})
	first.Meddle = func(w http.ResponseWriter, r *http.Request) bool {
		isSecond := strings.Contains(r.URL.Path, second.Repository)
		if isSecond {
			second.Config.Handler.ServeHTTP(w, r)
		}
		return isSecond
	}
	return first
}

func randomWeights(t *testing.T, layers nn.Chain) []byte {
	net, err := nn.Build(layers, nn.Shape{C: 3, H: 28, W: 28}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	net.Init(7, params)
	var weights checkpoint.Weights
	for _, tensor := range lists.Where(net.Tensors(), func(tensor nn.Tensor) bool { return !strings.HasPrefix(tensor.Name, "classifier") }) {
		weights.Tensors = append(weights.Tensors, checkpoint.NewNamed(tensor.Name, tensor.Dims, params[tensor.Offset:][:tensor.Len]))
	}
	var file bytes.Buffer
	if err := checkpoint.WriteWeights(&file, weights); err != nil {
		t.Fatal(err)
	}
	return file.Bytes()
}

// tinted returns a noisy image of 16×16 pixels, whose red grows with tint, from 0 to 3.
func tinted(t *testing.T, seed, tint int) string {
	random, img := rand.New(rand.NewPCG(uint64(seed), 2)), image.NewNRGBA(image.Rect(0, 0, 16, 16))
	for p := range img.Pix {
		img.Pix[p] = []byte{byte(40*tint + random.IntN(130)), byte(random.IntN(256)), byte(random.IntN(256)), 255}[p%4]
	}
	b, err := picture.PNG(img)
	if err != nil {
		t.Fatal(err)
	}
	return string(b)
}

// amongTints is amongFiles with the set "tints". It has this many training images and 8 test images, in the classes a and b.
func amongTints(t *testing.T, training int, files ...string) {
	for i := range training + 8 {
		split := map[bool]string{true: "train", false: "test"}[i < training]
		files = append(files, fmt.Sprintf("tints/%s/%c/p%d_%d.png", split, 'a'+i%2, i/4, i), tinted(t, i, i%2))
	}
	amongFiles(t, files...)
}

func dryRunOf(t *testing.T, flags string) inputs.DryRunJSON {
	t.Helper()
	return decode[inputs.DryRunJSON](t, command(t, strings.Fields("train --dry-run -o json "+flags)...))
}

// rowsOf returns a word for each candidate of a choice: its model, and whether it was left out or has a score.
func rowsOf(c *runs.ModelChoiceJSON) string {
	return strings.Join(lists.Map(c.Candidates, func(k runs.CandidateJSON) string {
		switch {
		case k.Excluded != "":
			return k.Model + ":out"
		case k.Score == nil:
			return k.Model + ":untried"
		}
		return k.Model + ":scored"
	}), " ")
}

// flagsOfWinner returns the flags that name the chosen candidate at effort 1.
func flagsOfWinner(c *runs.ModelChoiceJSON) string {
	k := lists.Find(c.Candidates, func(k runs.CandidateJSON) bool { return k.Chosen })
	if k.FromScratch {
		return "--pretrained=false"
	}
	return fmt.Sprintf("--model %s --pretrained --resize %d", k.Model, k.Height)
}

func TestAutoTrainsAnOrdinaryJob(t *testing.T) {
	skip.Long(t)
	hub := withTinyBackbones(t)
	amongTints(t, 32)
	wantAll(t, 0, "train tints --epochs 2 --threads 1 --out run",
		"downloading the weights of org/dinov2-small, 29", "CV ACCURACY", "PREDICTION COST", "fast (from scratch) is left out", "network  ")
	result := decode[train.Summary](t, command(t, "train", "--resume", "run", "-o", "json"))
	if got := rowsOf(result.ModelChoice); got != "dinov2-small:scored mobilenet-v3-large:scored fast:out" {
		t.Errorf("the candidates are %s", got)
	}
	if status := decode[runs.StatusJSON](t, command(t, "job", "status", "run", "-o", "json")); !reflect.DeepEqual(status.ModelChoice, result.ModelChoice) {
		t.Errorf("the status has the choice %v, and the result %v", status.ModelChoice, result.ModelChoice)
	}
	if report, err := os.ReadFile("run/report.html"); !bytes.Contains(report, []byte("<td>mobilenet-v3-large<td>128×128")) {
		t.Errorf("the report lacks the candidates: %v", err)
	}
	if typed := dryRunOf(t, "--data tints --epochs 2 "+flagsOfWinner(result.ModelChoice)); typed.RecipeHash != result.RecipeHash {
		t.Errorf("the winner's own flags give the recipe\n%s\nand auto gives\n%s", typed.Recipe, result.Recipe)
	}
	wantAll(t, 0, "train tints --dry-run", "# The network is", "# auto     input.resize")
	hub.Close()
	if again := dryRunOf(t, "--job run/job.yaml"); again.ModelChoice != nil || again.RecipeHash != result.RecipeHash {
		t.Errorf("the recorded job has the choice %v and the recipe %s", again.ModelChoice, again.Recipe)
	}
	wantAll(t, 2, "train --job run/job.yaml --model auto", "a run's job file gives them all")
	if update := dryRunOf(t, "tints --weights run --model auto"); update.ModelChoice != nil || update.RecipeHash != dryRunOf(t, "tints --weights run").RecipeHash {
		t.Errorf("auto changes an update: %v", update.ModelChoice)
	}
}

func TestAutoChoosesByTheTrainingImagesAlone(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	amongTints(t, 100)
	t.Setenv(cli.UserCacheVariable, t.TempDir()) // the second choice finds cached features
	want := dryRunOf(t, "tints --threads 1")
	if got := rowsOf(want.ModelChoice); got != "dinov2-small:scored mobilenet-v3-large:scored fast:scored" {
		t.Errorf("the candidates are %s", got)
	}
	if err := errors.Join(os.Rename("tints/test/a", "tints/c"), os.Rename("tints/test/b", "tints/test/a"), os.Rename("tints/c", "tints/test/b")); err != nil {
		t.Fatal(err)
	}
	if got := dryRunOf(t, "tints --seed 2 --threads 3"); !reflect.DeepEqual(got.ModelChoice, want.ModelChoice) {
		t.Errorf("other test labels, another seed and more threads give %v, want %v", got.ModelChoice.Tables(), want.ModelChoice.Tables())
	}
}

// A brokenGPU fails at its first use.
type brokenGPU struct{ gpu.Driver }

func (brokenGPU) ID() string                         { return "gpu:0" }
func (brokenGPU) Name() string                       { return "a broken GPU" }
func (brokenGPU) Allocate(int) (gpu.Buffer, error)   { return gpu.Buffer{}, errors.ErrUnsupported }
func (brokenGPU) Compile(string) (gpu.Kernel, error) { return 0, errors.ErrUnsupported }

func TestAutoOffersEachTrialToTheDevice(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	amongTints(t, 100)
	file, err := job.Parse([]byte("{model: auto, data: tints, epochs: 1}"), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	result, err := train.Run(t.Context(), file, train.Options{Dir: "run", Threads: 1, Device: nn.NewGPU(brokenGPU{})})
	if err != nil {
		t.Fatal(err)
	}
	for _, beginning := range []string{"the trial of dinov2-small", "the trial of mobilenet-v3-large", "the trial of fast", "computing on the CPU"} {
		if !slices.ContainsFunc(result.DeviceNotes, func(note string) bool { return strings.HasPrefix(note, beginning) }) {
			t.Errorf("no note begins with %q: %q", beginning, result.DeviceNotes)
		}
	}
}

// The images are small JPEG photos, because a set stores those for the size of the input, which the budget reduces.
func TestAutoLeavesItsFeaturesToTheJob(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	set := markedImages(t, "photos", 32, 64, 64, func(int, int) int { return 120 })
	for i := 0; i < len(set); i += 2 {
		img, err := png.Decode(strings.NewReader(set[i+1]))
		must(t, err)
		var photo strings.Builder
		must(t, jpeg.Encode(&photo, img, nil))
		set[i], set[i+1] = strings.Replace(set[i], ".png", ".jpg", 1), photo.String()
	}
	amongFiles(t, set...)
	cache := t.TempDir()
	t.Setenv(cli.UserCacheVariable, cache)
	command(t, strings.Fields("train photos --dry-run")...)
	files := func() []string {
		found, _ := filepath.Glob(filepath.Join(cache, "features", "*", "*"))
		return found
	}
	probes := len(files())
	command(t, strings.Fields("train photos --model dinov2-small --resize 112 --epochs 1")...)
	if probes != 2 || len(files()) != 3 {
		t.Errorf("%d files after the probes, and %d after the job: want 2, and one more for the test images", probes, len(files()))
	}
}

func TestAutoKeepsTheUsersKeys(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	amongTints(t, 32, "named.yaml", "model: lenet\ndata: digits\ninput: {resize: 28}", "unnamed.yaml", "epochs: 4", "auto.yaml", "model: auto\ndata: tints",
		"rates.yaml", "sweep: {parameters: {optimizer.lr: [0.01, 0.02]}}", "models.yaml", "input: {resize: 28}\nsweep: {parameters: {model: [lenet, lenet-relu]}}")
	for flags, want := range map[string]string{
		"tints --resize 120":                        "dinov2-small:out mobilenet-v3-large:untried fast:out",
		"tints --pretrained":                        "dinov2-small:scored mobilenet-v3-large:scored",
		"tints --freeze backbone":                   "dinov2-small:scored mobilenet-v3-large:scored",
		"tints --job unnamed.yaml":                  "dinov2-small:scored mobilenet-v3-large:scored fast:out",
		"--job auto.yaml --folds 3 --plan-for 2":    "dinov2-small:scored mobilenet-v3-large:scored fast:out",
		"tints --group-pattern (p\\d+)_ --effort 2": "dinov2-small:scored mobilenet-v3-large:scored fast:out",
	} {
		if got := rowsOf(dryRunOf(t, flags).ModelChoice); got != want {
			t.Errorf("%s: the candidates are %s, want %s", flags, got, want)
		}
	}
	for _, flags := range []string{"tints --job named.yaml", "tints --model lenet --resize 28"} {
		if dry := dryRunOf(t, flags); dry.ModelChoice != nil || !strings.HasPrefix(dry.JobFile, "name: lenet\n") {
			t.Errorf("%s replaces the user's model:\n%s", flags, dry.JobFile)
		}
	}
	dry := dryRunOf(t, "tints --lr 0.003 --batch 4 --class-weights balanced")
	for _, want := range []job.Value{{Key: "optimizer.lr", Value: "0.003", Origin: job.OriginTyped}, {Key: "batch", Value: "4", Origin: job.OriginTyped}} {
		if !slices.Contains(dry.Values, want) || dry.ModelChoice.Metric != job.MetricBalancedAccuracy {
			t.Errorf("the job lacks %v, or is chosen by %s:\n%s", want, dry.ModelChoice.Metric, dry.JobFile)
		}
	}
	wantAll(t, 0, "train tints --sweep rates.yaml --dry-run", "model auto has chosen")
	if printed := wantAll(t, 0, "train tints --sweep models.yaml --dry-run", "lenet-relu"); strings.Contains(printed, "model auto") {
		t.Errorf("auto takes part in a sweep of models:\n%s", printed)
	}
	wantAll(t, 2, "train tints --model best", "the model auto chooses one")
	wantAll(t, 2, "train tints --freeze nowhere", "nowhere")
	wantAll(t, 2, "train tints --pretrained=false --set input.crop_pct=0.9", "input.crop_pct 0.9 needs input.fit")
	wantAll(t, 2, "train tints --data digits", "both name the data set")
	wantAll(t, 2, "job submit tnits --dry-run", `there is no folder "tnits" (did you mean tints?)`)
}

func TestAutoTakesEveryKindOfTarget(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	table, files := "file,red,tags\n", []string(nil)
	for i := range 120 {
		table += fmt.Sprintf("%d.png,%d.5,%s\n", i, i%4, []string{"dark", "dark;red", "red", "red;bright"}[i%4])
		files = append(files, fmt.Sprintf("table/%d.png", i), tinted(t, i, i%4))
	}
	amongFiles(t, append(files, "table/labels.csv", table)...)
	for flags, metric := range map[string]string{"--target-column red": job.MetricMAE, "--label-column tags --label-separator ; --validation none": "mean_average_precision"} {
		dry := dryRunOf(t, "table "+flags)
		if c := dry.ModelChoice; c.Metric != metric || rowsOf(c) != "dinov2-small:scored mobilenet-v3-large:scored fast:scored" {
			t.Errorf("%s: compares by %s: %s", flags, c.Metric, rowsOf(c))
		}
		if typed := dryRunOf(t, "--data table "+flags+" "+flagsOfWinner(dry.ModelChoice)); typed.RecipeHash != dry.RecipeHash {
			t.Errorf("%s: the winner's own flags give the recipe\n%s\nand auto gives\n%s", flags, typed.Recipe, dry.Recipe)
		}
	}
}

func TestAutoDoesNotCompareOnTinySets(t *testing.T) {
	withTinyBackbones(t)
	amongTints(t, 4)
	c := dryRunOf(t, "tints").ModelChoice
	if rowsOf(c) != "dinov2-small:untried mobilenet-v3-large:untried fast:out" || !c.Candidates[0].Chosen || !strings.Contains(c.Reason, "too few") {
		t.Errorf("%s, %s", rowsOf(c), c.Sentences())
	}
	wantAll(t, 2, "train tints --model fast", "--effort 1 --pretrained=false")
}

// A large set in a cluster is not downloaded for trials, so its job does without the crops that they would validate.
func TestUntriedRandomCropsAreDropped(t *testing.T) {
	withTinyBackbones(t)
	amongTints(t, 32)
	f, err := job.ParseOverrides("data=tints", "model=mobilenet-v3-large", "model.pretrained=true", "input.resize=28", "effort=1")
	must(t, err)
	local := f
	held, err := prepare.Opener{}.Data(t.Context(), &local)
	must(t, err)
	tried, err := prepare.Opener{}.ForVisitor(t.Context(), f, held)
	must(t, err)
	held.Manifest.Shards[0].Bytes += core.MaxComparedDownload
	untried, err := prepare.Opener{}.ForVisitor(t.Context(), f, held)
	must(t, err)
	if tried.File.Augment.ResizedCrop == 0 || untried.File.Augment.ResizedCrop != 0 {
		t.Errorf("augment.resized_crop is %v after trials, and %v without", tried.File.Augment.ResizedCrop, untried.File.Augment.ResizedCrop)
	}
}

func TestAutoFailsWithoutItsWeights(t *testing.T) {
	hub := withTinyBackbones(t)
	amongTints(t, 32)
	hub.Files["model.safetensors"][100] ^= 1
	wantAll(t, 2, "train tints", "is not the pinned file")
	t.Setenv("HF_HUB_OFFLINE", "1")
	wantAll(t, 3, "train tints", "--pretrained=false", "HF_HUB_OFFLINE")
	wantAll(t, 3, "train tints --resize 120", "--pretrained=false") // only one candidate fits, so there is no trial
	if _, err := os.Stat("runs"); err == nil {
		t.Error("a failed choice has left a folder")
	}
}

func TestAutoCanBeInterrupted(t *testing.T) {
	withTinyBackbones(t)
	amongTints(t, 32)
	f, err := job.ParseOverrides("data=tints", "model=auto")
	if err != nil {
		t.Fatal(err)
	}
	ctx, interrupt := context.WithCancel(t.Context())
	defer interrupt()
	_, err = train.Run(ctx, f, train.Options{Events: func(e train.Event) {
		if p, ok := e.(train.Progress); ok && p.What == "trying mobilenet-v3-large" {
			interrupt()
		}
	}})
	if !errors.Is(err, train.ErrInterrupted) || !strings.Contains(err.Error(), "the same command makes the same choice") {
		t.Errorf("got %v", err)
	}
}

func TestAutoOnAClusterAndInTheForm(t *testing.T) {
	skip.Long(t)
	withTinyBackbones(t)
	amongTints(t, 32)
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	local := decode[train.Summary](t, command(t, strings.Fields("train tints --epochs 2 -o json")...))
	remote := decode[runs.StatusJSON](t, command(t, strings.Fields("job submit tints --epochs 2 --watch -o json --addr "+address)...))
	if remote.Digest != local.Digest || !reflect.DeepEqual(remote.ModelChoice, local.ModelChoice) {
		t.Errorf("the cluster has the digest %s after %v, and this machine %s after %v", remote.Digest, remote.ModelChoice, local.Digest, local.ModelChoice)
	}

	f, err := job.ParseOverrides("data=tints", "input.resize=112", "input.fit=crop")
	if err != nil {
		t.Fatal(err)
	}
	held, err := prepare.Opener{}.Data(t.Context(), &f)
	if err == nil {
		f, err = job.Parse([]byte("model: auto\ndata: tints"), "form")
	}
	if err != nil {
		t.Fatal(err)
	}
	j, err := prepare.Opener{}.ForVisitor(t.Context(), f, held)
	if err != nil || j.Initial == nil || rowsOf(runs.ModelChoiceOf(j.Choice)) != rowsOf(local.ModelChoice) {
		t.Errorf("the form's job has the choice %v: %v", j.Choice, err)
	}
}
