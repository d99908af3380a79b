package main

import (
	"context"
	"fmt"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/internal/lab"
)

// coresBatches has the batch at which each model's scaling is measured.
var coresBatches = map[string]int{"lenet": 256, "alexnet": 32, "googlenet": 32, "resnet18": 16}

func coresSubjects() []string { return strings.Fields("lenet alexnet googlenet resnet18") }

func manyCoresPart() part {
	return part{
		name: "many-cores", page: speedPage, measure: manyCores, subjects: coresSubjects(),
		columns: append(labels("model", "batch"),
			figure("training, 2 threads", "training 2"), figure("8", "training 8"), figure("16", "training 16"),
			figure("64, four times the batch", "training 64"), figure("GB/s assumed for 64", "traffic"),
			figure("prediction, 16 threads", "prediction 16")),
	}
}

// manyCores estimates a model's speed-up. Tasks are timed in CPU time, so other processes do little harm.
func manyCores(ctx context.Context, m *machine, model string) ([]row, error) {
	r := newRow(model, coresBatches[model])
	estimate := func(work string, times int, threads string) func() error {
		return func() error {
			var result lab.CoresResult
			// With one core, it measures no real threads.
			command := fmt.Sprintf("env GOMAXPROCS=1 %s bench cores --model %s --batch %d --only %s --threads %s --seconds 6 -o json",
				coordinator, model, times*coresBatches[model], work, threads)
			if _, err := call(ctx, &result, strings.Fields(command)...); err != nil {
				return err
			}
			for _, p := range result.Curves[0].Points {
				if r.add(fmt.Sprint(work, " ", p.Threads), p.Estimated.SpeedUp); times > 1 {
					r.add("traffic", p.Estimated.BytesPerSecond/1e9)
				}
			}
			return nil
		}
	}
	return []row{r}, m.inTurn(estimate(lab.Training, 1, "2,8,16"), estimate(lab.Training, 4, "64"), estimate(lab.Prediction, 1, "16"))
}

func twoCoresPart() part {
	return part{
		name: "two-cores", page: speedPage, measure: twoCores, subjects: coresSubjects(),
		columns: append(labels("model", "batch"),
			figure("one thread, images/s", "1"), ratio("two threads ÷ one", "2", "1"), ratio("two threads ÷ two processes", "2", "processes"),
			ratio("`--threads 16` ÷ two threads", "16", "2")),
	}
}

// twoCores measures a model's step on some numbers of threads, and in two separate processes with one
// thread each. These show what the machine's two cores can do at all.
func twoCores(ctx context.Context, m *machine, model string) ([]row, error) {
	r := newRow(model, coresBatches[model])
	command := func(threads int) []string { return stepOn(model, coresBatches[model], threads) }
	on := func(threads int) func() error {
		return func() error { return m.speed(ctx, r, fmt.Sprint(threads), command(threads)...) }
	}
	processes := func() error {
		var rates [cores]rate
		err := m.quietly(func() (float64, error) {
			var all errgroup.Group
			var own [cores]time.Duration
			watch := startWatch()
			for i := range cores {
				all.Go(func() (err error) {
					own[i], _, err = timed(ctx, &rates[i], command(1)...)
					return err
				})
			}
			err := all.Wait()
			return watch(own[0] + own[1]), err
		})
		r.add("processes", rates[0].ImagesPerSec+rates[1].ImagesPerSec)
		return err
	}
	return []row{r}, m.inTurn(on(1), processes, on(cores), on(16))
}
