package weights

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/data"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/outputs"
	"convoy/internal/target"
	"convoy/job"
)

func TestHeadsOfRegression(t *testing.T) {
	names := []string{"tick", "mass"}
	was, now := []target.Scale{{Mean: 1, Std: 2}, {Mean: 3, Std: 4}}, []target.Scale{{Mean: 5, Std: 6}, {Mean: 7, Std: 8}}
	numeric := data.Manifest{Target: job.TargetNumbers, Classes: 2, ClassNames: names, Scales: now}
	for name, c := range map[string]struct {
		given Source
		set   data.Manifest
		want  []target.Scale // nil for a new head
	}{
		"classes of the same names": {Source{Classes: names}, numeric, nil},
		"no names":                  {Source{}, numeric, nil},
		"for classes":               {Source{Classes: names, Scales: was}, data.Manifest{Classes: 2, ClassNames: names}, nil},
		"other targets":             {Source{Classes: []string{"x", "y"}, Scales: was}, numeric, nil},
		"an export":                 {Source{Classes: names, Scales: was}, numeric, outputs.IdentityScales(2)},
		"one target of a run":       {Source{Classes: []string{"mass", "y"}, Scales: was, standardised: true}, numeric, []target.Scale{now[0], was[0]}},
	} {
		if h := c.given.headFor(c.set); h.renewed != (c.want == nil) || !slices.Equal(h.scales, c.want) {
			t.Errorf("%s: %+v, want the scales %v", name, h, c.want)
		}
	}
}

func TestARegressionExportHasUnitsAndKeepsItsBits(t *testing.T) {
	f, err := job.ParseOverrides("model.layers=[{type: flatten}, {type: linear, out: 2}]", "input.resize=3", "input.fit=squash", "input.normalize=unit")
	must := func() {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	must()
	s := &Source{Scales: []target.Scale{{Mean: 2000, Std: 5}, {Mean: 1e-6, Std: 3e-7}}}
	r, err := s.publishedRecipe(f, 1, 2)
	must()
	params := make([]float32, 20)
	for i := range params {
		params[i] = 1 / float32(i+1)
	}
	trained, err := scoring.Published("m", r, params, s.Scales, false)
	must()
	file, _, err := trained.Export(Safetensors)
	must()
	path := filepath.Join(t.TempDir(), "m.safetensors")
	err = os.WriteFile(path, file, 0o600)
	must()
	tensors, _, err := checkpoint.Tensors(path)
	must()
	if weight, bias := tensors["1.weight"].Float32s()[0], tensors["1.bias"].Float32s()[0]; weight != 5 || bias != 2000+5./19 || len(tensors) != 2 {
		t.Errorf("%d tensors, with the weight %v and the bias %v", len(tensors), weight, bias)
	}
	back, err := scoring.Open(path)
	must()
	if !slices.Equal(back.Params, params) {
		t.Errorf("read back %v, want %v", back.Params, params)
	}
}

func TestOneLogit(t *testing.T) {
	const network = "model: {layers: [{type: flatten}, {type: linear, out: 1}, {type: %s}]}\nloss: binary-cross-entropy\n"
	for want, positive := range []string{"positive: 0", ""} {
		j, params := loaded(t, fmt.Sprintf(network, "sigmoid")+positive, source(t, "1=1x12"))
		if class, ok := outputs.SingleLogitClass(j.Recipe.Layers); !ok || class != want || len(j.Recipe.Layers) != 3 || params[0] != 1 {
			t.Errorf("%q: the layers %v, and the first weight %v", positive, j.Recipe.Layers, params[0])
		}
		if again, _ := loaded(t, string(j.File.YAML()), source(t, "1=1x12")); again.Recipe.Hash() != j.Recipe.Hash() {
			t.Errorf("its job file gives another recipe: %s", again.Recipe.Canonical())
		}
	}
	if _, err := load(t, fmt.Sprintf(network, "relu"), nil); err == nil || !strings.Contains(err.Error(), "no negative values") {
		t.Errorf("a final ReLU: %v", err)
	}
}
