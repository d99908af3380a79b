package commands

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/test/hubtest"
	"convoy/internal/test/skip"
	"convoy/internal/zoo"
)

// wantAll runs a command, and checks its exit code and that its output has all texts.
func wantAll(t *testing.T, code int, args string, texts ...string) (output string) {
	t.Helper()
	got, stdout, stderr := ran(t, strings.Fields(args)...)
	output = stdout + stderr
	for _, text := range texts {
		if got != code || !strings.Contains(output, text) {
			t.Fatalf("%s: exit code %d, want %d and %q:\n%s", args, got, code, text, output)
		}
	}
	return output
}

// amongFiles makes a new folder the current one. It has the grey images "set", and the files
// that are given as name and content.
func amongFiles(t *testing.T, files ...string) {
	t.Chdir(t.TempDir())
	err := os.Mkdir("set", 0o755)
	if err == nil {
		err = writeIDX("set", 20, 10)
	}
	for i := 0; i < len(files) && err == nil; i += 2 {
		if err = os.MkdirAll(filepath.Dir(files[i]), 0o755); err == nil {
			err = os.WriteFile(files[i], []byte(files[i+1]), 0o644)
		}
	}
	if err != nil {
		t.Fatal(err)
	}
}

func TestPublishedWeightsAreRefusedEarly(t *testing.T) {
	s := hubtest.Start(t, "org/net", map[string][]byte{"config.json": []byte(hubtest.ResNet18), "model.safetensors": {1}})
	amongFiles(t, "d/config.json", strings.Replace(hubtest.ResNet18, "resnet18", "resnet18d", 1),
		"tf/config.json", strings.Replace(hubtest.ResNet18, "resnet18", "tf_efficientnet_b0", 1),
		"l/config.json", strings.Replace(hubtest.ResNet18, "bicubic", "lanczos", 1),
		"job.yaml", "model: {weights: org/net}\ndata: digits", "org/local/model.safetensors", "")
	wantAll(t, 2, "train --data ./absent --weights d", "resnet18d, which Convoy does not have", "resnet18, resnet34")
	wantAll(t, 2, "train --data ./absent --weights tf", `convoy.convert(net, "converted")`, `timm.create_model("local-dir:`, ", efficientnet_b0")
	wantAll(t, 2, "train --data ./absent --weights l", "lanczos", "give input.filter yourself")
	wantAll(t, 2, "train --data ./absent --pretrained --model lenet", "choose resnet18")
	wantAll(t, 2, "train --weights org/local", filepath.Join("org", "local", "model.safetensors"))
	wantAll(t, 2, "train --weights runs/first", "there is no")
	wantAll(t, 2, "train --weights org/first.pt", "there is no")
	if asked := s.Requests(); asked != "" {
		t.Errorf("the server was asked for paths:\n%s", asked)
	}
	wantAll(t, 2, "train --weights org/locel", "did you mean", "no such repository")
	wantAll(t, 2, "train --data ./absent --weights org/net --model resnet50", "has weights of resnet18")
	wantAll(t, 0, "model summary job.yaml", "resnet18 for images of 1×32×32")
	if asked := s.Requests(); strings.Contains(asked, "model.safetensors") {
		t.Errorf("the server was asked for weights:\n%s", asked)
	}
	t.Setenv("HF_HUB_OFFLINE", "1")
	wantAll(t, 3, "train --weights org/locel", "did you mean", "HF_HUB_OFFLINE")
	wantAll(t, 3, "train --pretrained", "timm/resnet18.a1_in1k", "HF_HUB_OFFLINE")
}

// TestTrainFromPublishedWeights: a repository and its folder give one model, and the run repeats
// without either.
func TestTrainFromPublishedWeights(t *testing.T) {
	skip.Long(t)
	all := zoo.All
	defer func() { zoo.All = all }()
	zoo.All = slices.Clone(all)
	zoo.All[slices.IndexFunc(all, func(m zoo.Model) bool { return m.Name == "lenet" })].Names.Timm = "small" // ResNet-18 takes seconds
	config := strings.Replace(hubtest.ResNet18, "resnet18", "small", 1)
	amongFiles(t, "net/config.json", config, "job.yaml", "model: lenet\ndata: {dir: set}",
		"sweep.yaml", "model: {weights: org/net}\ndata: {dir: set}\nsweep: {parameters: {seed: [1, 2]}}")
	command(t, strings.Fields("train --data set --model lenet --resize 32 --epochs 1 --out scratch")...)
	command(t, strings.Fields("model export scratch -o net/model.safetensors")...)
	values, err := os.ReadFile(filepath.Join("net", "model.safetensors"))
	if err != nil {
		t.Fatal(err)
	}
	s := hubtest.Start(t, "org/net", map[string][]byte{"config.json": []byte(config), "model.safetensors": values, "README.md": []byte("---\nlicense: mit\n---")})
	first, shown := trained(t, strings.Fields("train --data set --weights org/net --epochs 1 --freeze backbone --out first -o json")...)
	file, err := os.ReadFile(filepath.Join("first", "job.yaml"))
	for _, want := range []string{"weights org/net: licence mit", "org/net@" + hubtest.Commit, "resize: 32", "std: [0.25, 0.25, 0.25]", "fit: squash", "filter: bicubic"} {
		if !strings.Contains(shown+string(file), want) {
			t.Errorf("no %q (%v) in\n%s%s", want, err, shown, file)
		}
	}
	wantAll(t, 0, "job sweep sweep.yaml --dry-run -o json", `"lenet"`)
	wantAll(t, 0, "job submit job.yaml --dry-run --weights net", "no licence is stated", "fit: squash")
	wantAll(t, 0, "job submit job.yaml --dry-run --weights net/model.safetensors", "fit: squash")
	wantAll(t, 0, "job submit job.yaml --dry-run --weights net/model.safetensors --set optimizer.lr=0.1", "fit: squash")
	wantAll(t, 0, "job submit job.yaml --dry-run --weights net --fit crop", "fit: crop", "crop_pct: 0.9")
	if r, _ := trained(t, strings.Fields("train --data set --weights net --epochs 1 --freeze backbone --out folder -o json")...); r.Digest != first.Digest {
		t.Errorf("digest %s from the folder, %s from the repository", r.Digest, first.Digest)
	}
	wantAll(t, 0, "train --data set --weights net --resize 40 --epochs 1 --out staged", "new, because the shapes differ")
	command(t, "job", "verify", "staged")
	s.Close()
	t.Setenv("HF_HOME", t.TempDir())
	if r, _ := trained(t, strings.Fields("train --job first/job.yaml --out again -o json")...); r.Digest != first.Digest {
		t.Errorf("digest %s without server and cache, %s with them", r.Digest, first.Digest)
	}
}

// TestPretrainedFromHuggingFace downloads 47 MB.
func TestPretrainedFromHuggingFace(t *testing.T) {
	skip.Offline(t)
	t.Setenv("HF_HUB_CACHE", t.TempDir())
	amongFiles(t)
	const train = "train --data set --resize 32 --epochs 1 --freeze backbone -o json "
	pinned, shown := trained(t, strings.Fields(train+"--model resnet18 --pretrained")...)
	m, _ := zoo.Find("resnet18")
	if want := fmt.Sprintf("weights %s: licence %s", m.Pretrained.Repository, m.Pretrained.Licence); !strings.Contains(shown, want) {
		t.Errorf("no %q in\n%s", want, shown)
	}
	wantAll(t, 0, "job submit set --model resnet18 --dry-run", "input.filter=bicubic", "fit: squash", "40 of 41 layers")
	wantAll(t, 0, "job submit set --model resnet18 --fit crop --dry-run", "input.crop_pct=0.95")
	if named, shown := trained(t, strings.Fields(train+"--weights timm/resnet18.a1_in1k")...); named.Digest != pinned.Digest || !strings.Contains(shown, m.Pretrained.Licence) {
		t.Errorf("digest %s by name, %s with --pretrained\n%s", named.Digest, pinned.Digest, shown)
	}
}
