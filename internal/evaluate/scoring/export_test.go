package scoring

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/test/skip"
)

// scoresOf returns the scores of an input that is made up.
func scoresOf(t *testing.T, tr *Network) []float32 {
	input, scores := make([]float32, tr.Net.Input().Len()), make([]float32, tr.Net.Classes())
	for i := range input {
		input[i] = float32(i%17-8) / 8
	}
	tr.inference(tr.Net, pool(t, 1)).Scores(input, scores)
	return scores
}

func saved(t *testing.T, content []byte) string {
	path := filepath.Join(t.TempDir(), "model")
	if err := os.WriteFile(path, content, 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// exported exports a network that was trained on colourful.
func exported(t *testing.T, format, model string, overrides ...string) (*Network, []byte) {
	m := colourful(t).Manifest
	tr := mustOpen(t, write(t, model, m, overrides...))
	if err := tr.SetManifest(m); err != nil {
		t.Fatal(err)
	}
	file, _, err := tr.Export(format)
	if err != nil {
		t.Fatal(err)
	}
	return tr, file
}

func checkExports(t *testing.T, model string, overrides ...string) {
	for _, format := range []string{ONNX, Safetensors} {
		tr, file := exported(t, format, model, overrides...)
		back := mustOpen(t, saved(t, file))
		want, _ := tr.Card()
		if got, err := back.Card(); err != nil || !reflect.DeepEqual(got, want) || got.Classes[3] != "colour d" {
			t.Errorf("%s as %s has the card %+v, %v; want %+v", model, format, got, err, want)
		}
		if got, want := scoresOf(t, back), scoresOf(t, tr); !slices.Equal(got, want) {
			t.Errorf("%s as %s has the scores %v, want %v", model, format, got, want)
		}
		if again, _, err := back.Export(format); err != nil || !bytes.Equal(again, file) {
			t.Errorf("%s as %s changes when it is exported again; %v", model, format, err)
		}
	}
}

func TestExportsHaveTheScoresOfTheirCheckpoint(t *testing.T) {
	checkExports(t, "lenet-bn", "input.normalize=dataset", "evaluation.flip=true", "model.freeze=backbone")
	checkExports(t, "lenet5-codes")
}

func TestExportsOfLargeNetworks(t *testing.T) {
	skip.Long(t)
	checkExports(t, "resnet20", "model.freeze=backbone")
	checkExports(t, "vgg11-bn/8")
	checkExports(t, "googlenet", "model.auxiliary=true", "input.resize=80")
}

// Release 1e7accf wrote these files.
func TestReleasedExports(t *testing.T) {
	want := scoresOf(t, mustOpen(t, "testdata/released/checkpoint.safetensors"))
	for _, format := range []string{ONNX, Safetensors} {
		tr := mustOpen(t, "testdata/released/export."+format)
		c, err := tr.Card()
		if got := scoresOf(t, tr); err != nil || !slices.Equal(got, want) || !c.Input.Views.Flip || c.Input.Stored != [2]int{6, 6} || c.Input.Mean[0] < 0.4 {
			t.Errorf("%s has the scores %v and the card %+v, %v; want %v", format, got, c, err, want)
		}
	}
}

func TestChangedExportsAreRefused(t *testing.T) {
	for _, format := range []string{ONNX, Safetensors} {
		_, file := exported(t, format, "lenet-relu")
		flipped := slices.Clone(file)
		flipped[len(file)/2] ^= 1
		for want, content := range map[string][]byte{
			"not those that were exported": flipped,
			`no tensor "0.weight"`:         bytes.ReplaceAll(file, []byte("0.weight"), []byte("0.folded")),
			"another program":              bytes.ReplaceAll(file, []byte("recipe"), []byte("hidden")),
			"a part of one|incomplete":     file[:len(file)-100],
		} {
			_, err := Open(saved(t, content))
			if err == nil || !slices.ContainsFunc(strings.Split(want, "|"), func(s string) bool { return strings.Contains(err.Error(), s) }) {
				t.Errorf("%s: %v, want %q", format, err, want)
			}
		}
	}
}

func TestCardSparesTheDataSet(t *testing.T) {
	_, file := exported(t, Safetensors, "lenet-relu", "input.normalize=dataset")
	tr, searched := mustOpen(t, saved(t, file)), false
	if err := tr.SearchAlso(func() error { searched = true; return nil }); err != nil {
		t.Fatal(err)
	}
	if _, _, err := tr.Export(ONNX); err != nil || searched {
		t.Errorf("the data set was looked for: %t, %v", searched, err)
	}
	if _, err := tr.Set(); err == nil || !searched {
		t.Errorf("the data set was looked for: %t, %v", searched, err)
	}
}

func TestPublishedClassesHaveOtherNames(t *testing.T) {
	tr := &Network{}
	tr.Recipe.Data = PublishedData(tr.Recipe.Input, 3, 4)
	tr.SetClassNames([]string{"tench, Tinca tinca", "crane, bird", "crane, machine", "golf ball"}, []string{"n1", "n2", "n3", "n4"})
	theirs := []string{"Tench", "crane", "n3", "golf_ball", "other"}
	got, err := tr.match(core.Manifest{Classes: len(theirs), ClassNames: theirs})
	if want := []int32{0, unknown, 2, 3, unknown}; err != nil || !slices.Equal(got.classes, want) {
		t.Errorf("classes %v, %v; want %v", got.classes, err, want)
	}
}

// Other programs find a plain fully connected layer, and Convoy its own tensors.
func TestStandardizedHeadIsFolded(t *testing.T) {
	const layers = "model.layers=[{type: gap}, {type: standardized_linear, out: 10}]"
	checkExports(t, "", layers)
	tr, _ := exported(t, Safetensors, "", layers)
	for i := range tr.Params {
		tr.Params[i] = 4
	}
	m, err := tr.Bare(1)
	if err != nil {
		t.Fatal(err)
	}
	first := map[string]string{}
	for _, x := range StateDict(m) {
		first[x.Name] = fmt.Sprintf("%.1f", x.Value.Float32s()[0])
	}
	if first["1.weight"] != "2.0" || first["1.bias"] != "-20.0" || first["1.unfolded.weight"] != "4.0" {
		t.Errorf("the tensors begin with %v", first)
	}
}
