package main

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"strings"
	"sync"
	"time"

	"convoy/internal/lab"
	"convoy/kernels"
	"convoy/nn"
)

var (
	quantisedModels = []string{"resnet18", "resnet50", "mobilenet-v2"}
	rivals          = []string{onnxRuntime, openVINO}
)

// int8Command returns a command of torch/int8.py for an ONNX file.
func int8Command(what, runtime, file string, threads int) []string {
	args := []string{python, "test/bench/torch/int8.py", what, "--runtime", runtime, "--model", file, "--threads", fmt.Sprint(threads)}
	if kernels.Implementation() == "avx2" {
		args = append(args, "--avx2")
	}
	return args
}

func int16InferencePart() part {
	return part{
		name: "int16-inference", page: speedPage, measure: int16Inference, subjects: quantisedModels,
		columns: append(labels("model", "ONNX Runtime, streams × batch", "OpenVINO, streams × batch"),
			figure("Convoy float32, images/s", fp32), figure("Convoy int16", int16s), figure("ONNX Runtime int8", onnxRuntime), figure("OpenVINO int8", openVINO),
			ratio("int16 ÷ float32", int16s, fp32),
			column{"÷ the better int8", func(r row) string { return ratios(r.Figures[int16s], betterRival(r)) }}),
	}
}

// betterRival returns the samples of the rival that is faster in most turns.
func betterRival(r row) []float64 {
	a, b := r.Figures[onnxRuntime], r.Figures[openVINO]
	if lab.Median(quotients(a, b)) > 1 {
		return a
	}
	return b
}

// int16Turn is the time of one figure, unless a batch takes longer.
const int16Turn = 400 * time.Millisecond

// int16Inference measures published weights in Convoy's two precisions and in the rivals' int8, in
// turn. All stay loaded, so that turns are short. Convoy's int16 runs between the rivals.
func int16Inference(ctx context.Context, m *machine, model string) (_ []row, err error) {
	c, err := m.cache()
	if err != nil {
		return nil, err
	}
	onnx, err := c.export(ctx, model, "onnx")
	state, failed := c.export(ctx, model, "safetensors")
	if err := errors.Join(err, failed); err != nil {
		return nil, err
	}
	r, turns := newRow(model), map[string]func() error{}
	for _, runtime := range rivals {
		rival, failed := startResident(ctx, int8Command("speed", runtime, onnx, cores)...)
		if failed != nil {
			return nil, failed
		}
		defer func() { err = errors.Join(err, rival.close()) }()
		a, _, failed := rival.ask(map[string]any{"seconds": 0})
		if failed != nil {
			return nil, fmt.Errorf("%s: %w", runtime, failed)
		}
		r.Labels = append(r.Labels, a.Runtime+", "+strings.ReplaceAll(a.Setting, "x", " × "))
		turns[runtime] = func() error {
			err := m.quietly(func() (others float64, err error) {
				a, others, err = rival.ask(map[string]any{"seconds": int16Turn.Seconds()})
				return others, err
			})
			r.add(runtime, a.ImagesPerSec)
			return err
		}
	}
	l, err := load(state, model)
	if err != nil {
		return nil, err
	}
	for _, precision := range []string{fp32, int16s} {
		net, err := l.net(precision)
		if err != nil {
			return nil, err
		}
		s := newStreams(net, l.Params)
		turns[precision] = func() error {
			var images float64
			err := m.inProcess(func() { images = s.imagesPerSecond(int16Turn) })
			r.add(precision, images)
			return err
		}
	}
	return []row{r}, m.inTurn(turns[fp32], turns[onnxRuntime], turns[int16s], turns[openVINO])
}

// streams predict as those of `bench infer` do: each core takes batch after batch, and waits for no other.
type streams [cores]lab.Alternation

const streamBatch = 8

func newStreams(net *nn.Net, params []float32) *streams {
	network, images, random := net.NewInference(params, nn.Views{}), kernels.Floats(streamBatch*net.Input().Len()), rand.New(rand.NewPCG(1, 0))
	for i := range images {
		images[i] = float32(random.NormFloat64())
	}
	var s streams
	for i := range s {
		run, scores := network.NewRun(kernels.NewPool(1)), make([]float32, streamBatch*net.Classes()) // the pool starts no goroutine
		s[i].Calls = []func(){func() { run.Scores(images, scores) }}
	}
	s.imagesPerSecond(0) // buffers grow
	return &s
}

func (s *streams) imagesPerSecond(total time.Duration) (sum float64) {
	var all sync.WaitGroup
	var seconds [cores]float64
	for i := range s {
		all.Go(func() { seconds[i] = s[i].Seconds(context.Background(), total)[0] })
	}
	all.Wait()
	for _, each := range seconds {
		sum += streamBatch / each
	}
	return sum
}

func int16AnswersPart() part {
	return part{
		name: "int16-answers", page: speedPage, measure: int16Answers, subjects: quantisedModels,
		columns: append(labels("weights", "photos", "ONNX Runtime", "OpenVINO"),
			figure("Convoy int16, %", int16s), figure("ONNX Runtime int8", onnxRuntime), figure("OpenVINO int8", openVINO)),
	}
}

// int16Answers counts the photos whose most probable class is the same with integers as in float32.
// The programs' float32 scores differ only by rounding, so Convoy's stand for all.
func int16Answers(ctx context.Context, m *machine, model string) ([]row, error) {
	c, err := m.cache()
	if err != nil {
		return nil, err
	}
	onnx, err := c.export(ctx, model, "onnx")
	if err != nil {
		return nil, err
	}
	r, classes := newRow(published[model], len(c.photos)), map[string][]int{}
	for _, precision := range []string{fp32, int16s} {
		if classes[precision], err = predictedClasses(ctx, published[model], precision, c.photos); err != nil {
			return nil, err
		}
	}
	for _, runtime := range rivals {
		var result struct {
			Runtime string
			Classes []int
		}
		if _, err := call(ctx, &result, int8Command("answers", runtime, onnx, cores)...); err != nil {
			return nil, err
		}
		r.Labels, classes[runtime] = append(r.Labels, result.Runtime), result.Classes
	}
	for _, name := range []string{int16s, onnxRuntime, openVINO} {
		if len(classes[name]) != len(classes[fp32]) {
			return nil, fmt.Errorf("%s has %d answers, and float32 has %d", name, len(classes[name]), len(classes[fp32]))
		}
		equal := 0
		for i, class := range classes[name] {
			if class == classes[fp32][i] {
				equal++
			}
		}
		r.add(name, 100*float64(equal)/float64(len(c.photos)))
	}
	return []row{r}, nil
}

// predictedClasses returns the class that `model predict` gives each photo.
func predictedClasses(ctx context.Context, weights, precision string, photos []string) (classes []int, err error) {
	var answers []struct{ Predictions [1]struct{ Class int } }
	command := fmt.Sprintf("%s model predict %s --precision %s --top 1 --threads %d --no-progress -o json", coordinator, weights, precision, cores)
	_, err = call(ctx, &answers, append(strings.Fields(command), photos...)...)
	for _, a := range answers {
		classes = append(classes, a.Predictions[0].Class)
	}
	return classes, err
}
