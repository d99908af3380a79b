package commands

import (
	"bytes"
	"image"
	"os"
	"path/filepath"
	"reflect"
	"slices"
	"testing"

	"convoy/cmd/internal/cli/commands/modelcmd"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/picture"
)

// TestModelCommandsTakeAClustersJob: without a local copy of the data set, a job gives the answers
// of the same job's run.
func TestModelCommandsTakeAClustersJob(t *testing.T) {
	address, natsURL := served(t)
	startWorker(t, address, natsURL)
	t.Chdir(t.TempDir())
	for k, class := range []string{"cat", "dog"} {
		must(t, os.MkdirAll(filepath.Join("pets", class), 0o755))
		for i := range 10 {
			img := &image.Gray{Pix: bytes.Repeat([]byte{byte(100*k + i)}, 28*28), Stride: 28, Rect: image.Rect(0, 0, 28, 28)}
			content, err := picture.PNG(img)
			must(t, err)
			must(t, os.WriteFile(filepath.Join("pets", class, string(rune('a'+i))+".png"), content, 0o644))
		}
	}
	must(t, os.WriteFile("job.yaml", []byte("name: remote\nmodel: lenet-relu\ndata: {dir: pets, validation: 0.2}\nbatch: 8\nepochs: 2\n"), 0o644))
	command(t, "job", "submit", "job.yaml", "--addr", address, "--watch")
	command(t, "train", "--job", "job.yaml", "--out", "run")
	must(t, os.Mkdir("photos", 0o755))
	must(t, os.Rename("pets/cat/a.png", "photos/a.apng"))
	must(t, os.RemoveAll("pets"))

	for _, flags := range [][]string{{"--addr", address}, {"--addr", address, "--best", "--split", "train"}} {
		job, run := evaluationOf(t, "remote", flags...), evaluationOf(t, "run", flags...)
		if job.Checkpoint = run.Checkpoint; !reflect.DeepEqual(job, run) || job.Classes[1].Name != "dog" {
			t.Errorf("%v: the job has\n%+v\nthe run\n%+v", flags, job, run)
		}
		if best := filepath.Base(run.Checkpoint) == "best.safetensors"; best != slices.Contains(flags, "--best") {
			t.Errorf("%v evaluates %s", flags, run.Checkpoint)
		}
	}
	var outputs [2][]string
	for i, name := range []string{"remote", "run"} {
		command(t, "model", "features", name, "photos", "--layer", "1", "-o", "maps.png", "--addr", address)
		command(t, "model", "export", name, "--best", "-o", "m.onnx", "--addr", address)
		outputs[i] = []string{
			command(t, "model", "predict", name, "photos", "-o", "json", "--addr", address),
			command(t, "model", "summary", name, "-o", "json", "--addr", address),
			string(contentOf(t, "maps.png")), string(contentOf(t, "m.onnx")),
		}
	}
	for k, what := range []string{"predict", "summary", "features", "export"} {
		if outputs[0][k] != outputs[1][k] {
			t.Errorf("model %s differs between the job and the run", what)
		}
	}
	if name := decode[[]modelcmd.PredictionJSON](t, outputs[0][0])[0].Predictions[0].Name; name != "cat" && name != "dog" {
		t.Errorf("the job predicts %q", name)
	}
	if s := decode[scoring.Summary](t, outputs[0][1]); s.Classes != 2 || s.Model != "lenet-relu" {
		t.Errorf("the job's summary: %+v", s)
	}
}
