package weights_test

import (
	"encoding/json"
	"maps"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/hub"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/target"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
	"convoy/job"
	"convoy/models"
	"convoy/weights"
)

var classes = []string{`say "é"`, "b, c", "<d>"}

const cropped = "input.resize=56 input.fit=crop input.crop_pct=0.875 input.filter=bicubic input.normalize=imagenet "

// network returns a model whose tensors all differ. change may alter its card.
func network(t *testing.T, name string, channels int, settings string, change func(*card.Card)) *scoring.Network {
	t.Helper()
	f, err := job.ParseOverrides(strings.Fields("model=" + name + " " + cropped + settings)...)
	if err != nil {
		t.Fatal(err)
	}
	d := scoring.PublishedData(f.Input, channels, len(classes))
	if f, _, err = job.Resolve(f, job.Facts{Data: &d}); err != nil {
		t.Fatal(err)
	}
	net, err := models.ForRecipe(f.Recipe(d))
	if err != nil {
		t.Fatal(err)
	}
	params := make([]float32, net.NumParams())
	for i := range params {
		params[i] = float32(1+i%1009) / 1024
	}
	trained, err := scoring.Published(name, f.Recipe(d), params, nil, false)
	if err != nil {
		t.Fatal(err)
	}
	trained.SetClassNames(classes, nil)
	if change == nil {
		return trained
	}
	m, _, err := trained.Exportable()
	if err != nil {
		t.Fatal(err)
	}
	change(m.Card)
	m, meta, err := m.ForPyTorch(true)
	if err != nil {
		t.Fatal(err)
	}
	file, err := scoring.WeightsFile(scoring.StateDict(m), meta)
	if err == nil {
		trained, err = scoring.Open(filepath.Join(written(t, map[string][]byte{"m.safetensors": file}), "m.safetensors"))
	}
	if err != nil {
		t.Fatal(err)
	}
	return trained
}

func written(t *testing.T, files map[string][]byte) string {
	dir := t.TempDir()
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o644); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

// exported returns a folder, what package hub reads from it, and its tensors.
func exported(t *testing.T, from *scoring.Network, library string) (f *hub.ExportedFolder, dir string, c hub.Config, tensors map[string][]float32) {
	t.Helper()
	f, err := hub.Export(from, library)
	if err != nil {
		t.Fatal(err)
	}
	dir, tensors = written(t, f.Files), map[string][]float32{}
	if c, err = hub.Local(dir).Config(t.Context()); err != nil || len(c.Unknown)+len(c.OtherInput)+len(c.OtherOutput) > 0 {
		t.Fatalf("the folder has %+v, %v", c, err)
	}
	w, err := checkpoint.ReadWeights(filepath.Join(dir, hub.WeightsFile))
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range w.Tensors {
		tensors[x.Name] = x.Value.Float32s()
	}
	return f, dir, c, tensors
}

// These names are from the libraries' state_dict.
var landmarks = map[string]string{
	"resnet18 timm": "layer2.0.downsample.1.running_var fc.bias",
	"resnet18 transformers": `resnet.embedder.embedder.convolution.weight resnet.encoder.stages.1.layers.0.shortcut.normalization.bias
		resnet.encoder.stages.3.layers.1.layer.1.convolution.weight classifier.1.bias`,
	"mobilenet-v2 timm":         "conv_stem.weight blocks.0.0.conv_pw.weight blocks.3.2.conv_pwl.weight blocks.6.0.bn3.bias conv_head.weight classifier.bias",
	"dinov2-small transformers": "dinov2.embeddings.mask_token dinov2.encoder.layer.11.mlp.fc2.weight classifier.weight",
}

func TestFoldersAreReadBack(t *testing.T) {
	for _, m := range zoo.All {
		nameIn := map[string]string{hub.Timm: m.Names.Timm, hub.Transformers: m.Names.Transformers}
		for _, library := range hub.Libraries {
			if name := m.Name + " " + library; nameIn[library] != "" {
				t.Run(name, func(t *testing.T) {
					skip.Case(t, landmarks[name] != "")
					checkReadBack(t, m, library, strings.Fields(landmarks[name]))
				})
			}
		}
	}
}

func checkReadBack(t *testing.T, m zoo.Model, library string, landmarks []string) {
	from := network(t, m.Name, 3, "", nil)
	_, dir, c, tensors := exported(t, from, library)
	for _, name := range landmarks {
		if tensors[name] == nil {
			t.Errorf("there is no tensor %s", name)
		}
	}
	if i := slices.IndexFunc(slices.Collect(maps.Keys(tensors)), func(name string) bool { return strings.Contains(name, modelfile.Unfolded) }); i >= 0 {
		t.Error("the file has tensors that only Convoy knows")
	}
	names, err := hub.Local(dir).Classes(t.Context(), len(classes))
	if _, own := hub.ReadProvenance(dir); err != nil || !slices.Equal(names.Names, classes) || c.Model != m.Name || !own {
		t.Fatalf("the folder has %s for %q: %v", c.Model, names.Names, err)
	}
	if got := strings.Join(slices.DeleteFunc(slices.Clone(c.Input), func(s string) bool { return s == "input.crop_rounding=down" }), " ") + " "; got != cropped {
		t.Errorf("the input is %s, want %s", got, cropped)
	}
	f, err := job.ParseOverrides(append(c.Input, "model="+c.Model)...)
	if err != nil {
		t.Fatal(err)
	}
	source, err := weights.Open(filepath.Join(dir, hub.WeightsFile))
	if err != nil {
		t.Fatal(err)
	}
	back, err := source.Network(f)
	if err != nil {
		t.Fatal(err)
	}
	for _, x := range from.Net.Tensors() {
		folded := m.Probe && strings.HasPrefix(x.Name, "classifier.")
		if !folded && !slices.Equal(back.Params[x.Offset:][:x.Len], from.Params[x.Offset:][:x.Len]) {
			t.Errorf("%s comes back with other values", x.Name)
		}
	}
}

const small = "mobilenet-v3-small"

func TestLastLayerHasTheTemperatureAndTheThresholds(t *testing.T) {
	_, _, _, plain := exported(t, network(t, small, 3, "", nil), "")
	thresholds := []float32{1, -3, float32(math.Inf(1))}
	f, _, c, cooled := exported(t, network(t, small, 3, "", func(c *card.Card) {
		c.Calibration.Temperature, c.Several, c.Thresholds = 2, true, thresholds
	}), "")
	for name, values := range plain {
		want := values[0]
		if name == "classifier.bias" {
			want -= thresholds[0]
		}
		if strings.HasPrefix(name, "classifier.") {
			want /= 2
		}
		if cooled[name][0] != want {
			t.Errorf("%s begins with %v, want %v", name, cooled[name][0], want)
		}
	}
	if never := cooled["classifier.bias"][2]; never > -1e5 || math.IsInf(float64(never), 0) {
		t.Errorf("a class that is never predicted has the bias %v", never)
	}
	if want := []float32{0, 0, 0}; c.Kind != job.TargetSeveral || !slices.Equal(c.Thresholds, want) {
		t.Errorf("the thresholds are %v, want %v: %s", c.Thresholds, want, f.Files["config.json"])
	}
}

func TestARegressionNamesTheArgumentOfOlderPipelines(t *testing.T) {
	regression := func(c *card.Card) { c.Scales = slices.Repeat([]target.Scale{{Mean: 100, Std: 5}}, len(classes)) }
	for want, change := range map[bool]func(*card.Card){true: regression, false: nil} {
		f, err := hub.Export(network(t, "resnet18", 3, "", change), hub.Transformers)
		if err != nil {
			t.Fatal(err)
		}
		if notes := strings.Join(f.Notes.Lines(), "\n"); strings.Contains(notes, `function_to_apply="none"`) != want {
			t.Errorf("regression %t has the notes %q", want, notes)
		}
	}
}

func TestFirstLayerTakesRGB(t *testing.T) {
	const area = 3 * 3
	for _, c := range []struct {
		channels int
		settings string
		from     [3]int
		shares   [3]float64
		mean     []float64
	}{
		{3, "input.order=bgr input.mean=[0.125,0.25,0.5]", [3]int{2, 1, 0}, [3]float64{1, 1, 1}, []float64{0.5, 0.25, 0.125}},
		{1, "input.mean=0.25", [3]int{}, [3]float64{0.299, 0.587, 0.114}, []float64{0.25, 0.25, 0.25}},
	} {
		from := network(t, small, c.channels, "input.normalize=custom input.std=1 "+c.settings, nil)
		f, _, _, tensors := exported(t, from, "")
		for colour, share := range c.shares {
			got, want := tensors["conv_stem.weight"][(3+colour)*area], share*float64(from.Params[(c.channels+c.from[colour])*area])
			if math.Abs(float64(got)-want) > 1e-6 {
				t.Errorf("%s: the second kernel has %v for colour %d, want %v", c.settings, got, colour, want)
			}
		}
		var config struct {
			Input struct{ Mean []float64 } `json:"pretrained_cfg"`
		}
		if err := json.Unmarshal(f.Files["config.json"], &config); err != nil || !slices.Equal(config.Input.Mean, c.mean) {
			t.Errorf("%s: the mean is %v, want %v: %v", c.settings, config.Input.Mean, c.mean, err)
		}
	}
}

func TestChoiceOfLibrary(t *testing.T) {
	for _, c := range []struct {
		model, wanted string
		change        func(*card.Input)
		want          string // the library, or a part of the error
		note          string
	}{
		{"resnet18", "", func(*card.Input) {}, hub.Timm, ""},
		{"resnet18", "", func(in *card.Input) { in.Rounding = job.RoundDown }, hub.Transformers, ""},
		{"resnet18", "", func(in *card.Input) { in.Rounding, in.Fit = job.RoundDown, job.FitSquash }, hub.Timm, ""},
		{"resnet18", "", func(in *card.Input) { in.Rounding, in.Width = job.RoundDown, 32 }, hub.Timm, "one pixel further"},
		{"resnet18", hub.Transformers, func(*card.Input) {}, hub.Transformers, "one pixel further"},
		{"resnet18", "", func(in *card.Input) { in.Views.Flip = true }, "evaluation.flip", ""},
		{"resnet18", "", func(in *card.Input) { in.Values.Intensity.Full = true }, "intensity window", ""},
		{"resnet18", "", func(in *card.Input) { in.Values.Bands = job.Bands{4, 3, 2} }, "the bands 4,3,2", ""},
		{"resnet18", "", func(in *card.Input) { in.Background = "black" }, "transparent pixels with black", ""},
		{"resnet18", "", func(in *card.Input) { in.Stored = [2]int{32, 32} }, hub.Timm, "32×32 pixels of the training images"},
		{"resnet18", "", func(in *card.Input) { in.Fit = job.FitBorder }, hub.Timm, ""},
		{"resnet18", "", func(in *card.Input) { in.Fit = job.FitPad }, "black bars", ""},
		{"resnet18", "", func(in *card.Input) { in.Pad = 2 }, "input.pad", ""},
		{"dinov2-small", "", func(in *card.Input) { in.Fit = job.FitBorder }, "bars of the mean colour", ""},
		{"dinov2-small", hub.Timm, func(*card.Input) {}, "only Transformers has", ""},
		{small, hub.Transformers, func(*card.Input) {}, "loads timm's folders too", ""},
		{"lenet", "", func(*card.Input) {}, "--with-preprocessing", ""},
	} {
		in := card.Whole(job.Input{Height: 56, Width: 56, Fit: job.FitCrop, CropPct: 0.875}, make([]float64, 3), nil)
		c.change(&in)
		m := &modelfile.Export{Recipe: job.Recipe{Model: c.model}, Card: &card.Card{Input: in}}
		got, differences, err := hub.LibraryFor(m, c.wanted)
		if err != nil {
			if slices.Contains(hub.Libraries, c.want) || !strings.Contains(err.Error(), c.want) {
				t.Errorf("%s with %+v: %v, want %s", c.model, in, err, c.want)
			}
			continue
		}
		notes := strings.Join(differences.Lines(), "\n")
		if got != c.want || !strings.Contains(notes, c.note) || c.note == "" && notes != "" {
			t.Errorf("%s with %+v is for %s and has the notes %q, want %s and %q", c.model, in, got, notes, c.want, c.note)
		}
	}
}
