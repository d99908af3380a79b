package main

import (
	"context"
	"errors"
	"fmt"
	"os"
	"slices"
	"strings"
)

// batches has the batch at which each model is compared.
var batches = map[string]int{
	"lenet": 256, "lenet-relu": 256, "alexnet": 32, "vgg11/4": 32, "vgg11": 8, "nin": 32, "googlenet": 32,
	"resnet20": 128, "resnet18": 32, "resnet50": 16, "mobilenet-v2": 32, "densenet121": 16,
	"mobilenet-v3-small": 32, "mobilenet-v3-large": 32, "mobilenet-v4-small": 32, "mobilenet-v4-medium": 32, "efficientnet-b0": 32, "convnext-tiny": 16,
}

// torchModel returns the flags with which bench/torch's programs get a model and its batch.
func torchModel(model string) []string {
	return []string{"--model", strings.NewReplacer("-", "_", "/4", "_small").Replace(model), "--batch", fmt.Sprint(batches[model])}
}

// stepSeconds is the time of one measurement: some steps of the slower program.
const stepSeconds = 2.4

func stepCommand(model string) []string {
	return strings.Fields(fmt.Sprintf("%s bench step --model %s --batch %d --threads %d --seconds %g -o json", coordinator, model, batches[model], cores, stepSeconds))
}

// torchSettings are the ways to run PyTorch's step.
var torchSettings = []struct{ name, flags string }{
	{"nchw", "--layout nchw"}, {"nhwc", "--layout nhwc"}, {"compiled", "--layout nhwc --compile"},
}

func stepsPart() part {
	return part{
		name: "steps", heading: "Training step, images/s", measure: steps,
		subjects: strings.Fields("lenet lenet-relu alexnet vgg11/4 vgg11 nin googlenet resnet20 resnet18 resnet50 mobilenet-v2 densenet121 " +
			"mobilenet-v3-small mobilenet-v3-large mobilenet-v4-small mobilenet-v4-medium efficientnet-b0 convnext-tiny"),
		columns: append(labels("model", "batch"),
			figure("Convoy", "convoy"), figure("PyTorch NCHW", "nchw"), figure("NHWC", "nhwc"), figure("compiled", "compiled"),
			column{"Convoy ÷ the best", func(r row) string { return ratios(r.Figures["convoy"], bestTorch(r)) }}),
	}
}

// hopeless is the share of the best setting's speed below which a setting is not measured again.
// NHWC always is: it is usually the best, and one measurement can be unlucky.
const hopeless = 0.8

// steps measures a model's training step, ours and PyTorch's in turn.
func steps(ctx context.Context, m *machine, model string) ([]row, error) {
	r := newRow(model, batches[model])
	return []row{r}, m.inTurn(func() error {
		best := median(bestTorch(r))
		if err := m.speed(ctx, r, "convoy", stepCommand(model)...); err != nil {
			return err
		}
		for _, s := range torchSettings {
			if seen := r.Figures[s.name]; s.name != "nhwc" && len(seen) > 0 && slices.Max(seen) < hopeless*best {
				continue
			}
			flags := strings.Fields(fmt.Sprintf("%s --reps 3 --seconds %g", s.flags, stepSeconds/3))
			if err := m.speed(ctx, r, s.name, m.pyTorch("bench_train.py", append(torchModel(model), flags...)...)...); err != nil {
				return err
			}
		}
		return nil
	})
}

// bestTorch returns the samples with the greatest median, among the settings of all turns.
func bestTorch(r row) (best []float64) {
	for _, s := range torchSettings {
		if samples := r.Figures[s.name]; len(samples) == len(r.Figures["convoy"]) && median(samples) > median(best) {
			best = samples
		}
	}
	return best
}

func trainPart() part {
	return part{
		name: "train", heading: "Training in one process, images/s", measure: training, subjects: []string{"lenet", "lenet-relu"},
		columns: append(labels("model", "batch"), figure("only steps", "step"), figure("coordinator train", "train"), ratio("ratio", "train", "step")),
	}
}

// training measures a model's step and its whole training in turn.
func training(ctx context.Context, m *machine, model string) ([]row, error) {
	r := newRow(model, batches[model])
	command := strings.Fields(fmt.Sprintf("%s train --model %s --batch %d --threads %d --epochs 10 --no-progress -o json --out", coordinator, model, batches[model], cores))
	return []row{r}, m.inTurn(
		func() error { return m.speed(ctx, r, "step", stepCommand(model)...) },
		func() error {
			var result rate
			err := m.quietly(func() (others float64, err error) {
				err = inScratch(func(dir string) (err error) {
					others, err = call(ctx, &result, append(command, dir)...)
					return err
				})
				return others, err
			})
			r.add("train", result.ImagesPerSec)
			return err
		})
}

// inScratch calls do with an empty folder, and removes it.
func inScratch(do func(dir string) error) error {
	dir, err := os.MkdirTemp("", "bench-")
	if err != nil {
		return err
	}
	return errors.Join(do(dir), os.RemoveAll(dir))
}
