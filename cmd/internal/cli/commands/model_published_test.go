package commands

import (
	"os"
	"slices"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/internal/test/hubtest"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/internal/zoo"
)

// publish makes lenet one of timm's networks, and saves weights for it as another program would.
func publish(t *testing.T) *hubtest.Server {
	all := zoo.All
	t.Cleanup(func() { zoo.All = all })
	zoo.All = slices.Clone(all)
	zoo.All[slices.IndexFunc(all, func(m zoo.Model) bool { return m.Name == "lenet" })].Names.Timm = "small" // ResNet-18 takes seconds
	config := strings.NewReplacer("resnet18", "small", "32, 32", "28, 28").Replace(hubtest.ResNet18)
	amongFiles(t, "net/config.json", strings.Replace(config, "{", `{"label_names": ["red", "green"], `, 1), "unsized/config.json", `{"architecture": "small"}`,
		"names.txt", "n00000001 green, lime\r\nn00000002 red\r\n", "three.txt", "a\nb\nc")
	for i, name := range []string{"new/red/a.png", "new/red/b.png", "new/green/a.png", "new/green/b.png"} {
		glowing(t, name, 1+i/2, 28, uint64(i))
	}
	command(t, strings.Fields("train --data new --model lenet --epochs 1 --out scratch")...)
	w, err := checkpoint.ReadWeights("scratch/model.safetensors")
	var file strings.Builder
	if err == nil {
		err = checkpoint.WriteWeights(&file, checkpoint.Weights{Tensors: w.Tensors})
	}
	for _, path := range []string{"net/model.safetensors", "bare.safetensors"} {
		if err == nil {
			err = os.WriteFile(path, []byte(file.String()), 0o644)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
	return hubtest.Start(t, "org/net", map[string][]byte{"config.json": []byte(config), "model.safetensors": []byte(file.String())})
}

func TestPublishedWeightsPredictAsTheyAre(t *testing.T) {
	s := publish(t)
	const photo = " new/red/a.png"
	wantAll(t, 2, "model predict runs/first"+photo, "name the folder of a run")
	wantAll(t, 2, "model predict scratch/net"+photo, "name the folder of a run")
	if asked := s.Requests(); asked != "" {
		t.Errorf("the server was asked for paths:\n%s", asked)
	}
	wantAll(t, 2, "model predict rnus/first"+photo, "there is no", "no such repository")
	wantAll(t, 0, "model predict org/net"+photo, "input.crop_pct=0.9", "--class-names FILE names them")
	wantAll(t, 0, "model predict net"+photo, "green")
	wantAll(t, 0, "model summary org/net", "lenet for images of 3×28×28 and 2 classes")
	wantAll(t, 0, "model eval org/net --data new --class-names names.txt", "the published weights of org/net", "green, lime")
	wantAll(t, 0, "model export org/net --class-names names.txt -o m.onnx", "m.onnx")

	answer := func(model string) string { return command(t, strings.Fields("model predict -o json "+model+photo)...) }
	want := answer("org/net --class-names names.txt")
	for _, model := range []string{"m.onnx", "net/model.safetensors --class-names names.txt", `bare.safetensors --model lenet --class-names names.txt
		--set input.crop_pct=0.9 --set input.filter=bicubic --set input.normalize=custom --set input.mean=0.5 --set input.std=0.25`} {
		if got := answer(model); got != want {
			t.Errorf("%s answers\n%s\nwant\n%s", model, got, want)
		}
	}
	wantAll(t, 0, "model predict bare.safetensors --model lenet"+photo, "follows torchvision")
	for args, want := range map[string]string{
		"bare.safetensors": "name their network with --model",
		"bare.safetensors --model lenet --set input.resize=40": "not exactly those of lenet",
		"net --model resnet18":                                 "describes lenet",
		"net --set epochs=1":                                   "want a key of input",
		"net --best":                                           "not a run or a job",
		"net --class-names three.txt":                          "has 3 names, but the network has 2",
		"unsized":                                              "does not specify the input size",
		"unsized --set input.resize=28":                        "how pixels were normalised",
		"scratch --set input.resize=28":                        "leave out",
	} {
		wantAll(t, 2, "model predict "+args+photo, want)
	}
	wantAll(t, 2, "model eval net", "name one with --data")
}

func TestPublishedSettings(t *testing.T) {
	publish(t)
	const predict = "model predict net new/red/a.png"
	config, err := os.ReadFile("net/config.json")
	if err != nil {
		t.Fatal(err)
	}
	with := func(setting string) {
		if err := os.WriteFile("net/config.json", []byte(strings.Replace(string(config), "{", "{"+setting+",", 1)), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	says(t, 0, "model summary hf-hub:org/net", "2 classes")
	says(t, 0, "train --data new --epochs 1 --weights net", "2 of 2 classes")
	with(`"problem_type": "multi_label_classification", "sharpen": 2`)
	says(t, 0, "model export net -o m.safetensors", "ignores: sharpen")
	if w, err := checkpoint.ReadWeights("m.safetensors"); err != nil || !strings.Contains(w.Meta["output"], "sigmoid") {
		t.Errorf("output %s, %v", w.Meta["output"], err)
	}
	says(t, 0, "model eval m.safetensors --data new", "mAP")
	with(`"problem_type": "regression"`)
	says(t, 2, predict, "problem_type=regression")
	says(t, 0, "job submit --dry-run --data new --epochs 1 --weights net", "4 of 5 layers")
	with(`"crop_border_pixels": 2`)
	says(t, 2, predict, "crop_border_pixels=2")
	says(t, 0, predict+" --set input.resize=28 --set input.fit=crop", "your settings apply")
	with(`"id2label": {"0": 1, "1": 0}`)
	says(t, 0, "model export net -o m.onnx", "output 0 is class 1")
}

// TestPredictWithPinnedWeights downloads 47 MB.
func TestPredictWithPinnedWeights(t *testing.T) {
	skip.Offline(t)
	t.Setenv("HF_HUB_CACHE", t.TempDir())
	t.Setenv("CONVOY_ADDR", testenv.ReserveAddress(t))
	amongFiles(t)
	glowing(t, "a.png", 1, 300, 0)
	if pinned := command(t, "model", "predict", "resnet18", "a.png"); pinned != command(t, "model", "predict", "timm/resnet18.a1_in1k", "a.png") {
		t.Errorf("the repository answers otherwise than\n%s", pinned)
	}
}
