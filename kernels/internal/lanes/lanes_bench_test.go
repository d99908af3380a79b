package lanes

import (
	"fmt"
	"testing"
	"time"

	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/test/kerneltest"
)

// BenchmarkLanes is the convolutional part of LeNet at a batch of 256 in 8
// micro-batches.
func BenchmarkLanes(b *testing.B) {
	for _, kind := range []struct {
		name   string
		stages []Stage
	}{
		{"ReLU,max", lenetStages(elementwise.ReLU, MaxPooled)},
		{"sigmoid,average", lenetStages(elementwise.Sigmoid, AveragePooled)},
		{"identity,average", lenetStages(elementwise.Identity, AveragePooled)},
	} {
		for _, threads := range []int{1, 2} {
			benchmarkLanes(b, fmt.Sprintf("%s/%d", kind.name, threads), kind.stages, threads)
		}
	}
}

func benchmarkLanes(b *testing.B, name string, stages []Stage, threads int) {
	const n = 256
	cuts := []int{0, 32, 64, 96, 128, 160, 192, 224, 256}
	z := kerneltest.Noise(1)
	p, l := kerneltest.NewPool(b, threads), New(stages)
	var w, bias, gw, gb [][]float32
	flops := 0
	for _, s := range stages {
		c := s.Conv
		w, bias = append(w, z.Floats(c.NumWeights())), append(bias, z.Floats(c.O))
		gw, gb = append(gw, kerneltest.NaNBuffer(c.NumWeights())), append(gb, kerneltest.NaNBuffer(c.O))
		flops += n * c.FLOPs()
	}
	o, h, wd := stages[len(stages)-1].OutputShape()
	x, y, gy := z.Floats(n*stages[0].Conv.InputElements()), kerneltest.NaNBuffer(n*o*h*wd), z.Floats(n*o*h*wd)
	l.PackWeights(w, true)
	l.Forward(p, cuts, x, bias, y)
	run := func(direction string, flops int, f func()) {
		b.Run(name+"/"+direction, func(b *testing.B) {
			best := time.Hour
			for b.Loop() {
				begin := time.Now()
				f()
				best = min(best, time.Since(begin))
			}
			b.ReportMetric(float64(flops)/float64(best.Nanoseconds()), "best-GFLOP/s")
			b.ReportMetric(float64(best.Microseconds()), "best-µs")
		})
	}
	run("forward", flops, func() { l.Forward(p, cuts, x, bias, y) })
	run("backward", 2*flops-n*stages[0].Conv.FLOPs(), func() { l.Backward(p, gy, gw, gb) })
}
