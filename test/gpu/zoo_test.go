//go:build long

package gpu

import (
	"flag"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/kernels/gpu/gputest"
	"convoy/models"
	"convoy/nn"
	"convoy/train"
)

var usualSize = flag.Bool("usual-size", false, "train each network for 20 steps on images of its usual size, which needs a real GPU")

// A zooCase is a job with a built-in network. The cases vary the loss, the optimizer and other settings too.
type zooCase struct {
	model string
	// smallSide is the side of small images that the network accepts.
	smallSide int
	settings  string
	// large leaves a case to the release check. Smaller networks in this package have the same layers.
	large bool
}

var zooCases = []zooCase{
	{model: "alexnet", smallSide: 67, settings: "label_smoothing: 0.1"},
	{model: "alexnet-2012", smallSide: 67, large: true},
	{model: "vgg11", smallSide: 32, settings: "evaluation: {flip: true}\naverage: {decay: 0.5}"},
	{model: "vgg13", smallSide: 32, large: true},
	{model: "vgg16", smallSide: 32, large: true},
	{model: "vgg19", smallSide: 32, large: true},
	{model: "vgg11-bn", smallSide: 32, large: true},
	{model: "vgg19-bn", smallSide: 32, large: true},
	{model: "nin", smallSide: 67, settings: "focal_gamma: 2\nwire: bf16"},
	{model: "{name: googlenet, auxiliary: true}", smallSide: 65, settings: "augment: {mixup: 0.5}"},
	{model: "resnet18", smallSide: 33, settings: "optimizer: {type: adamw}"},
	{model: "resnet18-d2l", smallSide: 33, settings: "class_weights: [1, 2, 3]", large: true},
	{model: "resnet20", smallSide: 16, settings: "optimizer: {type: muon}"},
	{model: "resnet32", smallSide: 16, settings: "optimizer: {type: rmsprop, lr: 0.001}", large: true},
	{model: "resnet34", smallSide: 33, large: true},
	{model: "resnet50", smallSide: 33, large: true},
	{model: "resnet56", smallSide: 16, settings: "optimizer: {type: adam}", large: true},
	{model: "densenet121", smallSide: 32, large: true},
	{model: "densenet-d2l", smallSide: 32, large: true},
	{model: "mobilenet-v2", smallSide: 33, large: true},
	{model: "mobilenet-v3-small", smallSide: 33, large: true},
	{model: "mobilenet-v3-large", smallSide: 33},
	{model: "{name: mobilenet-v3-large, freeze: [backbone]}", smallSide: 33, large: true},
	{model: "mobilenet-v4-small", smallSide: 33, large: true},
	{model: "efficientnet-b0", smallSide: 33, large: true},
	{model: "convnext-atto", smallSide: 32, large: true},
	{model: "dinov2-small", smallSide: 28, large: true},
	{model: "{name: dinov2-small, freeze: [..encoder.layer.9]}", smallSide: 28, settings: "precision: int16", large: true},
	{model: "", smallSide: 32, settings: "effort: 1\nschedule: {warmup_steps: 1}"}, // the network that `train FOLDER` trains from scratch
}

func TestBuiltInNetworksGiveTheDigestOfTheCPU(t *testing.T) {
	device, photos := nn.NewGPU(gputest.Open(t)), writePhotos(t)
	for _, c := range zooCases {
		t.Run(c.model, func(t *testing.T) {
			if c.large {
				skip.Large(t)
			}
			file, err := job.Parse([]byte(c.jobFile(photos)), filepath.Join(photos, "job.yaml"), "model.pretrained=false")
			if err != nil {
				t.Fatal(err)
			}
			got, want := trainOn(t, file, device), trainOn(t, file, nil)
			if got.Digest != want.Digest || got.TestLoss != want.TestLoss {
				t.Errorf("digest %s and test loss %v, but %s and %v on the CPU", got.Digest, got.TestLoss, want.Digest, want.TestLoss)
			}
			t.Logf("%d steps, digest %s", got.Steps, got.Digest)
		})
	}
}

func (c zooCase) jobFile(photos string) string {
	steps, batch, side := 3, 4, c.smallSide
	if *usualSize {
		steps, batch, side = 20, 32, 224
		if m, err := models.Lookup(c.model); err == nil {
			side = m.Input.H
		}
	}
	text := fmt.Sprintf("data: {dir: %q}\ninput: {resize: %d}\nepochs: 1\nepoch_examples: %d\nbatch: %d\nmicro_batches: 2\n%s\n", photos, side, steps*batch, batch, c.settings)
	if c.model != "" {
		text += "model: " + c.model
	}
	return text
}

// trainOn trains a job on a device, or on the CPU if that is nil. It fails unless the device did all the work.
func trainOn(t *testing.T, file job.File, device nn.Device) *train.Result {
	t.Helper()
	result, err := train.Run(t.Context(), file, train.Options{Dir: t.TempDir(), Device: device, Events: func(e train.Event) {
		if note, ok := e.(train.Note); ok && strings.Contains(string(note), fallbackNote) {
			t.Error(note)
		}
	}})
	if err != nil {
		t.Fatal(err)
	}
	return result
}

// writePhotos returns a folder with random colour images of three classes.
func writePhotos(t *testing.T) string {
	const side = 40
	dir, random := t.TempDir(), rand.NewChaCha8([32]byte{})
	for i := range 54 {
		split := "train"
		if i >= 48 {
			split = "test"
		}
		pixels := make([]byte, 3*side*side)
		_, _ = random.Read(pixels)
		path := filepath.Join(dir, split, string(rune('a'+i%3)), fmt.Sprint(i, ".ppm"))
		err := os.MkdirAll(filepath.Dir(path), 0o755)
		if err == nil {
			err = os.WriteFile(path, append(fmt.Appendf(nil, "P6 %d %d 255\n", side, side), pixels...), 0o644)
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	return dir
}
