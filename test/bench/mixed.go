package main

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"convoy/internal/lab"
	"convoy/job"
	"convoy/kernels"
)

// The precisions, as the flag --precision names them.
const fp32, mixed, int16s = job.PrecisionFloat32, job.PrecisionMixed, job.PrecisionInt16

func mixedStepsPart() part {
	return part{
		name: "mixed-steps", page: speedPage, measure: mixedSteps,
		subjects: strings.Fields("lenet alexnet vgg11 nin googlenet resnet18 resnet50 mobilenet-v2 dinov2-small"),
		columns:  append(labels("model", "batch"), figure("float32, images/s", fp32), figure("mixed", mixed), ratio("mixed ÷ float32", mixed, fp32)),
	}
}

// mixedTurn is the shortest time for the steps of one ratio.
const mixedTurn = 600 * time.Millisecond

// mixedSteps measures a model's training step in both precisions. Single steps alternate in this
// process, because the speed of a core whose other hyper-thread is shared can halve within seconds.
func mixedSteps(ctx context.Context, m *machine, model string) ([]row, error) {
	pool := kernels.NewPool(cores)
	defer pool.Close()
	batch, precisions := batches[model], []string{fp32, mixed}
	o := lab.StepOptions{Model: model, Batch: batch, MicroBatches: job.MicroBatchesOf(batch, job.DefaultsFor(model, job.Data{}).MicroBatch), Threads: cores}
	var steps lab.Alternation
	for _, o.Precision = range precisions {
		w, err := lab.StepWork(o, pool)
		if err != nil {
			return nil, err
		}
		steps.Calls = append(steps.Calls, w.Call)
	}
	steps.Seconds(ctx, mixedTurn/2) // buffers grow
	r := newRow(model, batch)
	return []row{r}, m.inTurn(func() error {
		var seconds []float64
		if err := m.inProcess(func() { seconds = steps.Seconds(ctx, mixedTurn) }); err != nil {
			return err
		}
		for i, precision := range precisions {
			r.add(precision, float64(batch)/seconds[i])
		}
		return ctx.Err()
	})
}

// shortJobs has the flags of `train` for a short schedule: fine-tuning, and training on CIFAR-10.
var shortJobs = map[string]string{
	"resnet18": "--model resnet18 --pretrained --resize 112 --epochs 3",
	"resnet20": "--job examples/cifar-resnet20.yaml --epochs 1 --batch 128 --lr 0.1 --set schedule.warmup_epochs=0",
}

func mixedAccuracyPart() part {
	return part{
		name: "mixed-accuracy", measure: mixedAccuracy, subjects: []string{"resnet18", "resnet20"},
		columns: append(labels("`train` with", "photos"), figure("test accuracy in float32, %", fp32), figure("mixed", mixed)),
	}
}

// mixedAccuracy trains in both precisions, with a new seed in each turn.
func mixedAccuracy(ctx context.Context, m *machine, model string) ([]row, error) {
	if m.photos == "" {
		return nil, errNoPhotos
	}
	r := newRow("`"+shortJobs[model]+"`", filepath.Base(m.photos))
	train := func(precision string) func() error {
		return func() error {
			var result struct {
				Accuracy float64 `json:"test_accuracy"`
			}
			command := fmt.Sprintf("%s train %s --precision %s --seed %d --threads %d --no-progress -o json", coordinator, shortJobs[model], precision, 1+len(r.Figures[precision]), cores)
			err := inScratch(func(dir string) error {
				_, err := call(ctx, &result, append(strings.Fields(command), "--data-dir", m.photos, "--out", dir)...)
				return err
			})
			r.add(precision, 100*result.Accuracy)
			return err
		}
	}
	return []row{r}, m.inTurn(train(fp32), train(mixed))
}
