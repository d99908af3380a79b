package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"convoy/internal/lab"
	"convoy/kernels"
)

// batches has the batch at which each model is compared.
var batches = map[string]int{
	"lenet": 256, "lenet-relu": 256, "lenet5": 256, "alexnet": 32, "vgg11": 8, "nin": 32, "googlenet": 32, "resnet18": 32, "resnet50": 16,
	"mobilenet-v2": 32, "mobilenet-v3-small": 32, "efficientnet-b0": 32, "convnext-tiny": 16, "dinov2-small": 8,
}

// torchModel returns the flags with which test/bench/torch's programs get a model and its batch.
func torchModel(model string) []string {
	return []string{"--model", strings.ReplaceAll(model, "-", "_"), "--batch", fmt.Sprint(batches[model])}
}

// stepSeconds is the time of one measurement, unless its steps take longer. The shorter a turn is,
// the less the machine drifts within it.
const stepSeconds = 1.2

func stepCommand(model string) []string { return stepOn(model, batches[model], cores) }

func stepOn(model string, batch, threads int) []string {
	return strings.Fields(fmt.Sprintf("%s bench step --model %s --batch %d --threads %d --seconds %g -o json", coordinator, model, batch, threads, stepSeconds))
}

// A torchSetting is a way to run PyTorch's step. Its JSON has arguments of prepare in torch/step.py.
type torchSetting struct {
	name     string
	Layout   string `json:"layout"`
	Compiled bool   `json:"compiled"`
	BFloat16 bool   `json:"bfloat16"`
}

var (
	float32Settings = []torchSetting{{name: "nchw", Layout: "nchw"}, {name: "nhwc", Layout: "nhwc"}, {name: "compiled", Layout: "nhwc", Compiled: true}}
	autocast        = torchSetting{name: "bfloat16", Layout: "nhwc", BFloat16: true}
)

// torchSettings returns the settings to measure beside an implementation of the kernels. Autocast
// needs instructions for bfloat16, which do not belong to AVX2.
func torchSettings(implementation, cpuinfo string) []torchSetting {
	if implementation != "avx2" && regexp.MustCompile(`\b(avx512_|amx_)?bf16\b`).MatchString(cpuinfo) {
		return append(slices.Clone(float32Settings), autocast)
	}
	return float32Settings
}

func stepsPart() part {
	return part{
		name: "steps", page: speedPage, measure: steps,
		subjects: strings.Fields("lenet alexnet vgg11 nin googlenet resnet18 resnet50 mobilenet-v2 mobilenet-v3-small efficientnet-b0 convnext-tiny"),
		columns: append(labels("model", "batch"),
			figure("Convoy, images/s", "convoy"), figure("PyTorch NCHW", "nchw"), figure("NHWC", "nhwc"), figure("compiled", "compiled"),
			column{"Convoy ÷ the best float32", func(r row) string { return ratios(r.Figures["convoy"], bestTorch(r)) }},
			figure("PyTorch bfloat16", autocast.name), ratio("Convoy ÷ bfloat16", "convoy", autocast.name)),
	}
}

// hopeless reports whether a setting has reached less than 0.8 of the best one's speed, and is not
// measured again. Eager NHWC never is: it is usually the best, and one measurement can be unlucky.
func (s torchSetting) hopeless(r row, best float64) bool {
	seen := r.Figures[s.name]
	return (s.Layout != "nhwc" || s.Compiled) && len(seen) > 0 && slices.Max(seen) < 0.8*best
}

// steps measures a model's training step, ours and PyTorch's in turn.
func steps(ctx context.Context, m *machine, model string) (_ []row, err error) {
	torch, err := startResident(ctx, pyTorch("bench_resident.py", torchModel(model)...)...)
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, torch.close()) }()
	r, settings := newRow(model, batches[model]), torchSettings(kernels.Implementation(), cpuinfo())
	for _, s := range settings {
		if _, _, err := torch.step(s, 0); err != nil {
			return nil, err
		}
	}
	return []row{r}, m.inTurn(func() error {
		best := lab.Median(bestTorch(r))
		if err := m.speed(ctx, r, "convoy", stepCommand(model)...); err != nil {
			return err
		}
		for _, s := range settings {
			if s.hopeless(r, best) {
				continue
			}
			var images float64
			err := m.quietly(func() (others float64, err error) {
				images, others, err = torch.step(s, stepSeconds)
				return others, err
			})
			if err != nil {
				return err
			}
			r.add(s.name, images)
		}
		return nil
	})
}

// bestTorch returns the samples with the greatest median, among the float32 settings of all turns.
func bestTorch(r row) (best []float64) {
	for _, s := range float32Settings {
		if samples := r.Figures[s.name]; len(samples) == len(r.Figures["convoy"]) && lab.Median(samples) > lab.Median(best) {
			best = samples
		}
	}
	return best
}

// inScratch calls do with an empty folder, and removes it.
func inScratch(do func(dir string) error) error {
	dir, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return err
	}
	return errors.Join(do(dir), os.RemoveAll(dir))
}
