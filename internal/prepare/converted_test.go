package prepare

import (
	"bytes"
	"cmp"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/internal/notice"
	"convoy/job"
)

// The names are torchvision's for another network, which must not be respelled.
const moduleConfig = `{"convoy_module": 1, "architecture": "MyNet", "input_size": [1, 28, 28], "num_classes": 10,
"pretrained": false, "exact": false, "freeze": [], "input": ["input.resize=28", "input.normalize=unit"], "layers": [
{"type": "conv", "name": "module.features.0.0", "out": 2, "kernel": 28, "bias": false},
{"type": "linear", "name": "backbone.fc", "out": 10, "bias": false}]}`

// convertedFolder has a head whose weights are multiples of a size. changes are pairs of texts.
func convertedFolder(t *testing.T, head float32, changes ...string) string {
	dir, kernels, matrix := t.TempDir(), make([]float32, 2*28*28), make([]float32, 10*2)
	for i := range kernels {
		kernels[i] = float32(i % 3)
	}
	for i := range matrix {
		matrix[i] = float32(i) * head
	}
	var file bytes.Buffer
	err := checkpoint.WriteWeights(&file, checkpoint.Weights{Tensors: []checkpoint.Named{
		checkpoint.NewNamed("module.features.0.0.weight", []int{2, 1, 28, 28}, kernels),
		checkpoint.NewNamed("backbone.fc.weight", []int{10, 2}, matrix),
	}})
	config := strings.NewReplacer(changes...).Replace(moduleConfig)
	err = cmp.Or(err, os.WriteFile(filepath.Join(dir, "model.safetensors"), file.Bytes(), 0o600), os.WriteFile(filepath.Join(dir, "config.json"), []byte(config), 0o600))
	if err != nil {
		t.Fatal(err)
	}
	return dir
}

func TestConvertedModules(t *testing.T) {
	pretrained := []string{`"pretrained": false`, `"pretrained": true`}
	for name, c := range map[string]struct {
		head       float32
		changes    []string
		overrides  string
		has, lacks []string // in the job file, the notes or the error
	}{
		"untrained":       {has: []string{"name: mynet", "type: adamw", "lr: 0.0036", "warmup_steps: 281", "1×28×28, with values from 0 to 1"}, lacks: []string{"stages", "new, because"}},
		"own rate":        {overrides: "optimizer.lr=0.01", has: []string{"type: adamw", "lr: 0.01\n"}},
		"own optimizer":   {changes: []string{`"pretrained": false`, `"pretrained": true, "script": true`}, overrides: "optimizer.lr=0.01 optimizer.type=sgd", has: []string{"momentum: 0\n", "type: constant"}, lacks: []string{"\nstages"}},
		"named optimizer": {changes: pretrained, overrides: "optimizer.lr=0.01 optimizer.type=sgd", has: []string{"momentum: 0.9\n", "type: linear"}},
		"pretrained":      {changes: pretrained, has: []string{"freeze: [backbone]", "epochs: 5\n"}, lacks: []string{"new weights"}},
		"misleading":      {head: 1, changes: pretrained, has: []string{"backbone.fc starts from new weights"}},
		"frozen":          {changes: []string{`[],`, `["module"],`}, has: []string{"frozen layers: module"}},
		"other classes":   {changes: []string{"10", "7"}, has: []string{"out: 10"}},
		"exact classes":   {changes: []string{"10", "7", `"exact": false`, `"exact": true`}, has: []string{"7 outputs, but the data has 10"}},
		"other model":     {overrides: "model=lenet", has: []string{"has the layers of MyNet"}},
		"later format":    {changes: []string{`module": 1`, `module": 2`}, has: []string{"another release"}},
		"no layers":       {changes: []string{`"layers"`, `"other"`}, has: []string{"it has no layers"}},
		"unknown layer":   {changes: []string{`"conv"`, `"elu"`}, has: []string{"config.json of", `unknown type "elu"`}},
		"other settings":  {changes: []string{"input.resize=28", "data.dir=/"}, has: []string{"input takes only"}},
	} {
		t.Run(name, func(t *testing.T) {
			f, err := job.ParseOverrides(append(strings.Fields(c.overrides), "model.weights="+convertedFolder(t, c.head, c.changes...))...)
			if err != nil {
				t.Fatal(err)
			}
			said := ""
			j, err := Opener{Notify: func(n notice.Notice) { said += n.String() + "\n" }}.Job(t.Context(), f)
			if err != nil {
				said = err.Error()
			} else {
				said += string(j.File.YAML())
				checkRepeats(t, j)
			}
			for _, text := range c.has {
				if !strings.Contains(said, text) {
					t.Errorf("want %q in:\n%s", text, said)
				}
			}
			for _, text := range c.lacks {
				if strings.Contains(said, text) {
					t.Errorf("want no %q in:\n%s", text, said)
				}
			}
		})
	}
}

// checkRepeats wants a job's file to give its recipe again.
func checkRepeats(t *testing.T, j Job) {
	f, err := job.Parse(j.File.YAML(), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	again, err := Opener{}.Job(t.Context(), f)
	if err != nil || again.Recipe.Hash() != j.Recipe.Hash() {
		t.Errorf("the job's file gives another recipe: %v\n%s\n%s", err, again.Recipe.Canonical(), j.Recipe.Canonical())
	}
}
