package weights

import (
	"cmp"
	"math"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/gradient"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
)

// TestAgainstTimm loads random weights of timm and torchvision, and compares logits and gradients.
// TEST_MODELS may name some of the models.
func TestAgainstTimm(t *testing.T) {
	dir := t.TempDir()
	runPython(t, append([]string{"../test/bench/torch/interop_timm.py", dir}, strings.Fields(os.Getenv("TEST_MODELS"))...)...)
	cases, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil || len(cases) == 0 {
		t.Fatalf("cases %v, %v", cases, err)
	}
	for _, folder := range cases {
		model, library := filepath.Base(filepath.Dir(folder)), filepath.Base(folder)
		t.Run(model+"/"+library, func(t *testing.T) { compareWith(t, folder, model, library == "timm") })
	}
}

// TestAgainstTransformers does the same with the published weights of DINOv2. TEST_MODELS may name
// other sizes than the small one.
func TestAgainstTransformers(t *testing.T) {
	for model := range strings.FieldsSeq(cmp.Or(os.Getenv("TEST_MODELS"), "dinov2-small")) {
		dir := t.TempDir()
		runPython(t, "../test/bench/torch/interop_dinov2.py", "gradients", dir, "--model", model)
		t.Run(model, func(t *testing.T) { compareWith(t, dir, model, true) })
	}
}

func runPython(t *testing.T, args ...string) {
	python := os.Getenv("TEST_PYTHON")
	if python == "" {
		t.Skip("needs TEST_PYTHON, a Python with timm and Transformers: `make interop` sets it")
	}
	if out, err := exec.Command(python, args...).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
}

func compareWith(t *testing.T, folder, model string, gradients bool) {
	batch, err := checkpoint.ReadNetworks(filepath.Join(folder, "batch.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	given := layersIn(batch[0].Weights)[0]
	images, logits := given.tensor("images"), given.tensor("logits")
	examples, classes := logits.dims[0], logits.dims[1]
	m, err := models.Lookup(model)
	if err != nil {
		t.Fatal(err)
	}
	net, err := nn.Build(steady(m.Layers(classes)).(nn.Chain), nn.Shape{C: 3, H: images.dims[2], W: images.dims[3]}, nn.Options{})
	if err != nil {
		t.Fatal(err)
	}
	params, got := paramsIn(t, filepath.Join(folder, "weights.safetensors"), model), make([]float32, len(logits.values))
	pass := net.NewPass(kernels.NewPool(1))
	pass.Examine(params, images.values, nil, nil, got)
	off := distance(got, logits.values) / norm(logits.values)
	if t.Logf("logits differ by %.1e", off); !(off < 1e-4) {
		t.Errorf("logits %v, want %v", got, logits.values)
	}
	if !gradients {
		return
	}
	b := nn.Batch{Images: images.values, Cuts: []int{0, examples}}
	for i := range examples {
		b.Labels = append(b.Labels, int32(i%classes))
	}
	got = make([]float32, len(params))
	pass.Gradient(params, b, got)
	compareGradients(t, net, got, paramsIn(t, filepath.Join(folder, "gradients.safetensors"), model))
}

// compareGradients compares tensor by tensor. The case has no value that could round to the other
// side of a ReLU's bend. A shift before another normalisation has no gradient but rounding errors, so
// these are measured against the median tensor.
func compareGradients(t *testing.T, net *nn.Net, got, want []float32) {
	var tensors []nn.Tensor
	var norms []float64
	for _, x := range net.Tensors() {
		if x.Role != gradient.Statistic {
			tensors, norms = append(tensors, x), append(norms, norm(want[x.Offset:][:x.Len]))
		}
	}
	median, worst := slices.Sorted(slices.Values(norms))[len(norms)/2], 0.0
	for i, x := range tensors {
		if norms[i] < 1e-9*median {
			norms[i] = median
		}
		off := distance(got[x.Offset:][:x.Len], want[x.Offset:][:x.Len]) / norms[i]
		if worst = max(worst, off); !(off < 1e-4) {
			t.Errorf("the gradient of %s differs by %.1e", x.Name, off)
		}
	}
	t.Logf("gradients differ by at most %.1e", worst)
}

// paramsIn loads a file as the model commands do.
func paramsIn(t *testing.T, path, model string) []float32 {
	t.Helper()
	s, err := Open(path)
	if err != nil {
		t.Fatal(err)
	}
	f, err := job.ParseOverrides("model="+model, "input.resize=224", "input.normalize=unit")
	if err != nil {
		t.Fatal(err)
	}
	n, err := s.Network(f)
	if err != nil {
		t.Fatal(err)
	}
	return n.Params
}

// steady returns a layer in which nothing is dropped at random.
func steady(l nn.Layer) nn.Layer {
	switch l := l.(type) {
	case nn.Chain:
		l = slices.Clone(l)
		for i := range l {
			l[i] = steady(l[i])
		}
		return l
	case nn.Named:
		return nn.Named{Name: l.Name, Layer: steady(l.Layer)}
	case nn.Block:
		return nn.Block{Layers: steady(l.Layers).(nn.Chain)}
	case nn.Residual:
		return nn.Residual{Layers: steady(l.Layers).(nn.Chain), Shortcut: l.Shortcut}
	case nn.Dropout:
		return nn.Dropout{}
	case nn.StochasticDepth:
		return nn.StochasticDepth{}
	}
	return l
}

func distance(a, b []float32) float64 {
	sum := 0.0
	for i := range a {
		d := float64(a[i]) - float64(b[i])
		sum += float64(d * d)
	}
	return math.Sqrt(sum)
}

func norm(v []float32) float64 { return distance(v, make([]float32, len(v))) }
