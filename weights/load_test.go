package weights

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/models"
)

// noise is colour images of 2×2 pixels whose values are correlated.
type noise struct{}

func (noise) Len() int { return 200 }

func (noise) Example(i int, pixels []byte) int {
	for k := range pixels {
		pixels[k] = byte(i%100 + (i*i*(k+1)+i*k*k*k)%151)
	}
	return i % 2
}

// load loads a job on noise.
func load(t *testing.T, file string, s *Source) (Job, error) {
	t.Helper()
	set, err := core.Import(data.Manifest{Name: "noise", Classes: 2, Channels: 3, Height: 2, Width: 2}, noise{}, noise{})
	if err != nil {
		t.Fatal(err)
	}
	f, err := job.Parse([]byte(file), "job.yaml", "data=noise")
	if err != nil {
		t.Fatal(err)
	}
	return Load(f, set, s)
}

// loaded returns a job on noise and its state 0.
func loaded(t *testing.T, file string, s *Source) (Job, []float32) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	j, err := load(t, file, s)
	must(err)
	first, err := models.Initial(j.Recipe)
	must(err)
	must(state.LoadWarmStartState(j.Recipe, j.Initial, first))
	return j, first.Params
}

const whitened = "model: {layers: [{type: whiten, kernel: 2}, {type: linear, out: 2}]}\n"

// TestWhitening: for second moments M, the kernels W must give W·(M + ε)·Wᵀ = 1.
func TestWhitening(t *testing.T) {
	const n, digest = 12, "2ca659a867f98812fab4f23fddc7d91df253fb2342fff333899ca75133ee58fe"
	j, w := loaded(t, whitened+"augment: {flip: true}\n", nil)
	if got := j.Recipe.Weights.Loaded.Digest; got != digest {
		t.Errorf("digest %s, want %s", got, digest)
	}
	dot := func(kernel int, x func(k int) float64) (sum float64) {
		for k := range n {
			sum += float64(w[kernel*n+k]) * x(k)
		}
		return sum
	}
	pixels := make([]byte, n)
	pixel := func(k int) float64 { return float64(pixels[k]) / 255 }
	for a := range n {
		for b := range 2 * n {
			got := whiteningEpsilon * dot(a, func(k int) float64 { return float64(w[b*n+k]) })
			for i := range (noise{}).Len() {
				noise{}.Example(i, pixels)
				got += dot(a, pixel) * dot(b, pixel) / float64(noise{}.Len())
			}
			if want := map[int]float64{a: 1, a + n: -1}[b]; !(math.Abs(got-want) < 1e-5) {
				t.Errorf("kernels %d and %d: %v, want %v", a, b, got, want)
			}
		}
	}
}

func TestLoad(t *testing.T) {
	s := source(t, "0=24x3x2x2 1=1000x24")
	j, params := loaded(t, whitened, s)
	if params[0] != 1 || j.Recipe.Input.Normalize != job.NormalizeImageNet || j.Recipe.Optimizer.LR >= job.Default().Optimizer.LR {
		t.Errorf("first weight %v in %s", params[0], j.Recipe.Canonical())
	}
	other, seeded := loaded(t, whitened+"seed: 2\ninput: {normalize: unit}\n", s)
	if j.Initial.Manifest().Digest().String() != j.Recipe.Stored().Manifest {
		t.Error("the recipe does not name the initial weights")
	}
	if other.Recipe.Stored() != j.Recipe.Stored() || slices.Equal(seeded, params) || other.Recipe.Input.Normalize != job.NormalizeUnit {
		t.Errorf("another seed must change only the head: %s", other.Recipe.Canonical())
	}
	s.Tensors[0].Value.Float32s()[0] = 5
	other, params = loaded(t, string(j.File.YAML()), s)
	if params[0] != 5 || other.Recipe.Hash() == j.Recipe.Hash() || !strings.Contains(strings.Join(other.Notes, ""), "have changed") {
		t.Errorf("first weight %v, notes %q", params[0], other.Notes)
	}
}

// TestRecordedWeightsStay: a run's job file keeps its weights, also where a new job would take
// others or none.
func TestRecordedWeightsStay(t *testing.T) {
	const file = "model: {layers: [{type: conv, out: 4, kernel: 1}, {type: relu}, {type: conv, out: 4, kernel: 1}, {type: conv, out: 4, kernel: 1}, {type: flatten}, {type: linear, out: 2}], %s}"
	for setting, s := range map[string]*Source{
		"weights_key: state_dict": several(t, "state_dict: N; state_dict_ema: N"),
		"weights_key: b":          several(t, ": a.N b.N"),
		"weights_partial: true":   source(t, "0=F 2=C"),
	} {
		first, _ := loaded(t, fmt.Sprintf(file, setting), s)
		without := strings.Replace(string(first.File.YAML()), "  "+setting+"\n", "", 1)
		if again, _ := loaded(t, without, s); again.Recipe.Hash() != first.Recipe.Hash() || strings.Contains(without, setting) {
			t.Errorf("%s: notes %q from\n%s", setting, again.Notes, without)
		}
		if fresh, err := load(t, fmt.Sprintf(file, ""), s); err == nil && fresh.Recipe.Stored() == first.Recipe.Stored() {
			t.Errorf("%s changes nothing", setting)
		}
	}
}

const normalised = "model: {layers: [{type: conv, out: 4, kernel: 1}, {type: batchnorm}, {type: flatten}, {type: linear, out: 2}]}\n"

// measured returns weights whose statistics show inputs with a mean and a deviation.
func measured(t *testing.T, head string, mean, deviation float32) *Source {
	t.Helper()
	s := source(t, "0=4x3x1x1 1=4 3="+head)
	s.Tensors = append(s.Tensors,
		checkpoint.NewNamed("1.running_mean", []int{4}, slices.Repeat([]float32{3 * mean}, 4)),
		checkpoint.NewNamed("1.running_var", []int{4}, slices.Repeat([]float32{(3 + 6*colours) * deviation * deviation}, 4)))
	return s
}

func TestStatisticsShowTheInput(t *testing.T) {
	for _, c := range []struct {
		head            string
		mean, deviation float32
		input, want     string
	}{
		{"1000x16", 0, 1, "", "^imagenet .* seem to be trained on ImageNet$"},
		{"5x16", 0, 1, "", "^imagenet .* about its mean and deviation$"},
		{"1000x16", 0.45, 0.23, "", "^unit .* from 0 to 1$"},
		{"1000x16", 0, 58, "", `^custom .0.485 0.456 0.406. .* set input.order=bgr`},
		{"1000x16", 0, 58, "input: {order: bgr}", `^custom .0.406 0.456 0.485. bgr .* less their mean; input.mean`},
		{"1000x16", 115, 58, "", `^custom .0 0 0. .* from 0 to 255\.`},
		{"1000x16", 0, 0.45, "", `^imagenet .0 0 0.  the statistics of 1 show inputs about 0.45 times`},
		{"1000x16", 0, 58, "input: {normalize: imagenet}", "^imagenet .* about 58 times .* input.order"},
		{"1000x16", 0, 0.45, "input: {normalize: custom, mean: 0.5, std: 0.5}", "^custom .* the classes differ: 3$"},
	} {
		j, _ := loaded(t, normalised+c.input, measured(t, c.head, c.mean, c.deviation))
		in := j.Recipe.Input
		if got := fmt.Sprintln(in.Normalize, in.Mean, in.Order, j.Notes[len(j.Notes)-1]); !regexp.MustCompile(c.want).MatchString(strings.TrimSpace(got)) {
			t.Errorf("%+v: %s", c, got)
		}
	}
	if got, want := varianceOf([]float32{1, 0, 0, -1, 0, 0, 0, 0, 0, 0, 0, 0}, 2, 2), 2-2*adjacent*adjacent; math.Abs(got-want) > 1e-12 {
		t.Errorf("the variance of a diagonal difference is %v, want %v", got, want)
	}
}

func TestOwnInputIsKept(t *testing.T) {
	s := measured(t, "2x16", 0, 1)
	s.input = job.Input{Normalize: job.NormalizeCustom, Mean: [3]float32{0.1, 0.2, 0.3}, Std: [3]float32{1, 1, 1}, Order: job.OrderBGR}
	if j, _ := loaded(t, normalised, s); j.Recipe.Input != s.input {
		t.Errorf("input %+v", j.Recipe.Input)
	}
	j, _ := loaded(t, normalised+"input: {order: rgb}", s)
	if j.Recipe.Input.Order != "" || !slices.Contains(j.Notes, "input.order is rgb, but the weights were trained with bgr") {
		t.Errorf("input %+v, notes %q", j.Recipe.Input, j.Notes)
	}
}

func TestMissingStatistics(t *testing.T) {
	s := source(t, "0=4x3x1x1 1=4")
	loaded(t, normalised+"stages: none", s)
	for _, keeps := range []string{strings.Replace(normalised, "]}", "], freeze: backbone}", 1), normalised + "stages: [{statistics: given}]"} {
		if _, err := load(t, keeps, s); err == nil || !strings.Contains(err.Error(), "1 gets no running statistics") {
			t.Errorf("%s: %v", keeps, err)
		}
	}
}

// TestNamesOfTransformers needs no data set, and no values: Check judges names and shapes.
func TestNamesOfTransformers(t *testing.T) {
	m, err := models.Lookup("resnet50")
	if err != nil {
		t.Fatal(err)
	}
	ours, _ := sketch(m)
	block := regexp.MustCompile(`^(?:layer(\d)\.(\d)\.)?(conv|bn|downsample\.)(\d)$`)
	zeros, s := make([]float32, 512*512*9), &Source{}
	for _, l := range ours.layers {
		name := "classifier.1"
		if part := block.FindStringSubmatch(l.name); part != nil {
			name = map[int]string{4: "convolution", 1: "normalization"}[len(l.dims())]
			switch {
			case part[1] == "":
				name = "resnet.embedder.embedder." + name
			case part[3] == "downsample.":
				name = fmt.Sprintf("resnet.encoder.stages.%c.layers.%s.shortcut.%s", part[1][0]-1, part[2], name)
			default:
				name = fmt.Sprintf("resnet.encoder.stages.%c.layers.%s.layer.%c.%s", part[1][0]-1, part[2], part[4][0]-1, name)
			}
		}
		for _, a := range l.tensors {
			s.Tensors = append(s.Tensors, checkpoint.NewNamed(name+"."+a.name, a.dims, zeros[:a.len()]))
		}
	}
	c, err := s.choices(recipient{net: ours.net, layers: ours.layers}, "")
	if err != nil || len(c.all[0].taken) != 107 || c.all[0].how != "name" {
		t.Fatalf("%v, %+v", err, c)
	}
	for model, want := range map[string]string{"resnet50": "<nil>", "resnet18": "the weights are those of resnet50, so"} {
		f, err := job.Parse([]byte("data: absent\nmodel: "+model), "job.yaml")
		if err != nil {
			t.Fatal(err)
		}
		if err := s.Check(f); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", model, err, want)
		}
	}
}

// TestNamesOfConvNeXt: torchvision's layer scale has another name and shape than timm's, and timm's
// head.fc is not renamed as in its VGG.
func TestNamesOfConvNeXt(t *testing.T) {
	m, err := models.Lookup("convnext-tiny")
	if err != nil {
		t.Fatal(err)
	}
	ours, _ := sketch(m)
	rename := strings.NewReplacer("stem", "features.0", "stages.0.blocks", "features.1", "stages.1.downsample", "features.2",
		"stages.1.blocks", "features.3", "stages.2.downsample", "features.4", "stages.2.blocks", "features.5",
		"stages.3.downsample", "features.6", "stages.3.blocks", "features.7", "conv_dw", "block.0", "head.norm", "classifier.0",
		"norm", "block.2", "mlp.fc1", "block.3", "mlp.fc2", "block.5", "head.fc", "classifier.2", "gamma", "layer_scale")
	zeros, timm, torchvision := make([]float32, 4*768*768), &Source{}, &Source{}
	for _, l := range ours.layers {
		if l.main == l.head {
			t.Errorf("%s: main is %t", l.name, l.main)
		}
		for _, a := range l.tensors {
			timm.Tensors = append(timm.Tensors, checkpoint.NewNamed(l.fullName(a), a.dims, zeros[:a.len()]))
			if a.name == "gamma" {
				a.dims = []int{a.len(), 1, 1}
			}
			torchvision.Tensors = append(torchvision.Tensors, checkpoint.NewNamed(rename.Replace(l.fullName(a)), a.dims, zeros[:a.len()]))
		}
	}
	for _, s := range []*Source{timm, torchvision} {
		c, err := s.choices(recipient{net: ours.net, layers: ours.layers}, "")
		if err != nil {
			t.Fatal(err)
		}
		if p := c.all[0]; p.size != ours.net.NumParams() || p.how != "name" {
			t.Errorf("a file that begins with %s: %v", s.Tensors[0].Name, c.notes(p))
		}
	}
}
