package main

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"strings"

	"convoy/internal/lab"
)

// gpuBatch is the batch of all comparisons on a GPU.
const gpuBatch = 128

// The arithmetic of PyTorch on a GPU, as torch/gpu_step.py names it.
const deterministic, tf32, bfloat16 = "deterministic", "tf32", "bfloat16"

func gpuStepsPart() part {
	return part{
		name: "gpu-steps", measure: gpuSteps,
		subjects: strings.Fields("alexnet vgg11 nin googlenet resnet18 resnet50 mobilenet-v3-large"),
		columns: append(labels("model", "GPU"), figure("Convoy, images/s", "convoy"),
			figure("PyTorch deterministic", deterministic), figure("TF32", tf32), figure("bfloat16", bfloat16),
			ratio("Convoy ÷ deterministic", "convoy", deterministic), ratio("÷ TF32", "convoy", tf32), ratio("÷ bfloat16", "convoy", bfloat16)),
	}
}

// gpuSteps measures a model's training step on a GPU, ours and PyTorch's in turn.
func gpuSteps(ctx context.Context, m *machine, model string) (_ []row, err error) {
	first, err := m.stepOnGPU(ctx, model) // it compiles the kernels, and names the GPU
	if err != nil {
		return nil, err
	}
	torch, err := startResident(ctx, python, "test/bench/torch/gpu_step.py", "--model", strings.ReplaceAll(model, "-", "_"), "--batch", fmt.Sprint(gpuBatch))
	if err != nil {
		return nil, err
	}
	defer func() { err = errors.Join(err, torch.close()) }()
	r := newRow(model, first.Device)
	return []row{r}, m.inTurn(func() error {
		ours, err := m.stepOnGPU(ctx, model)
		if err != nil {
			return err
		}
		r.add("convoy", ours.ImagesPerSec)
		for _, arithmetic := range []string{deterministic, tf32, bfloat16} {
			theirs, _, err := torch.ask(map[string]any{"arithmetic": arithmetic, "seconds": stepSeconds})
			if err != nil {
				return fmt.Errorf("PyTorch's step, %s: %w", arithmetic, err)
			}
			r.add(arithmetic, theirs.ImagesPerSec)
		}
		return nil
	})
}

// stepOnGPU runs `bench step` on the GPU. It may use all cores, because they hash and apply the gradient.
func (m *machine) stepOnGPU(ctx context.Context, model string) (result lab.StepResult, err error) {
	args := strings.Fields(fmt.Sprintf("bench step --model %s --batch %d --device %s --seconds %g -o json", model, gpuBatch, m.device, stepSeconds))
	c := exec.CommandContext(ctx, coordinator, args...)
	c.Stderr = os.Stderr
	out, err := c.Output()
	if err == nil {
		err = json.Unmarshal(out, &result)
	}
	if err == nil && result.DeviceNote != "" {
		err = errors.New(result.DeviceNote)
	}
	if err != nil {
		return result, fmt.Errorf("%s: %w", c, err)
	}
	return result, nil
}
