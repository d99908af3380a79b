package device

import (
	"errors"
	"strings"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"convoy/internal/system/failure"
)

func TestAcceptedNames(t *testing.T) {
	for name, want := range map[string]string{"cpu": "cpu", "CPU": "cpu", "gpu": "gpu", "GPU:0": "gpu:0", "gpu:12": "gpu:12"} {
		f := Flag{gpu: "gpu:7"}
		if err := f.Set(name); err != nil || f.String() != want {
			t.Errorf("%q gives %s and %v, want %s", name, &f, err, want)
		}
	}
}

func TestRefusedNames(t *testing.T) {
	for advice, names := range map[string][]string{
		"can differ from CUDA's":    {"cuda", "cuda:0", "xpu:1", "0", "gpu0", "gpu:", "gpu:01"},
		"a worker for each further": {"0,1", "cuda:0,1"},
		"Apple's GPUs":              {"mps"},
		"want cpu, gpu, or gpu:N":   {"", "auto", "gpu:-1", "tpu"},
	} {
		for _, name := range names {
			if err := new(Flag).Set(name); err == nil || !strings.Contains(err.Error(), advice) {
				t.Errorf("%q gives %v, want the advice %q", name, err, advice)
			}
		}
	}
}

func TestTheDefaultIsTheCPU(t *testing.T) {
	var f Flag
	core, logged := observer.New(zap.InfoLevel)
	if device, err := f.Open(); device != nil || err != nil || f.OpenForWorker(zap.New(core)) != nil || logged.Len() > 0 {
		t.Errorf("got %v, %v and the log %v, want nothing", device, err, logged.All())
	}
}

func TestAnAbsentGPUStopsCommandsButNoWorker(t *testing.T) {
	var f Flag
	if err := f.Set("gpu:999"); err != nil {
		t.Fatal(err)
	}
	if _, err := f.Open(); !errors.Is(err, failure.ErrUsage) || !strings.HasPrefix(err.Error(), "--device gpu:999: ") {
		t.Errorf("Open returns %v, want an error about the flag", err)
	}
	core, logged := observer.New(zap.WarnLevel)
	device := f.OpenForWorker(zap.New(core))
	if device != nil || logged.FilterMessageSnippet("computes on the CPU").FilterFieldKey("error").Len() != 1 {
		t.Errorf("a worker gets %v and logs %v, want the CPU and one warning with the reason", device, logged.All())
	}
}
