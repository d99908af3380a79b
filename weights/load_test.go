package weights

import (
	"math"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/cluster/state"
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

// loaded returns a job on noise and its state 0.
func loaded(t *testing.T, file string, s *Source) (Job, []float32) {
	t.Helper()
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	set, err := data.Import(data.Manifest{Name: "noise", Classes: 2, Channels: 3, Height: 2, Width: 2}, noise{}, noise{})
	must(err)
	f, err := job.Parse([]byte(file), "job.yaml", "data=noise")
	must(err)
	j, err := Load(f, set, s)
	must(err)
	first, err := models.Initial(j.Recipe)
	must(err)
	must(state.Load(j.Recipe, j.Initial, first))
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
	if j.Start.Manifest.Digest().String() != j.Recipe.Stored().Manifest {
		t.Error("the deprecated Start does not have the weights")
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
