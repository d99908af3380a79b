package lab

import (
	"context"
	"slices"
	"time"

	"convoy/internal/numeric/threads"
	"convoy/nn"
)

// LayerTimes divides the CPU time of one batch. The tasks of all threads run one after the other on
// one core, so the times include no waiting.
type LayerTimes struct {
	Operators []OperatorTime     `json:"operators"`
	Other     map[string]float64 `json:"other_seconds"` // by name, such as "update"
	Seconds   float64            `json:"seconds"`       // the sum of both
}

// An OperatorTime is the time of an operator, without the operators inside it. If an operator hands
// its output over in strips, its work counts for the convolution that reads them.
type OperatorTime struct {
	nn.Operator
	FirstLayer string  `json:"first_layer"` // with its settings
	MACs       int     `json:"macs"`
	Forward    float64 `json:"forward_seconds"`
	Backward   float64 `json:"backward_seconds,omitempty"`
}

// A part is the arguments of threads.Pool.Begin. An operator has the name of its first layer.
type part struct{ name, phase string }

// partTimes has the seconds of each part of a call.
type partTimes map[part]float64

// timeParts repeats f, which computes on a timed pool, and returns each part's median.
func timeParts(ctx context.Context, pool *threads.Pool, total time.Duration, f func()) (partTimes, error) {
	samples := map[part][]float64{}
	_, err := sample(ctx, total, func() {
		call := partTimes{}
		call.add(pool.Time(f))
		for p, seconds := range call {
			samples[p] = append(samples[p], seconds)
		}
	})
	medians := partTimes{}
	for p, seconds := range samples {
		slices.Sort(seconds)
		medians[p] = seconds[(len(seconds)-1)/2] // the lower one, since buffers grow in the first call
	}
	return medians, err
}

func (t partTimes) add(spans []threads.Span) {
	for _, s := range spans {
		took := s.Serial
		for _, task := range s.Tasks {
			took += task
		}
		t[part{s.Name, s.Phase}] += took.Seconds()
		for _, item := range s.Items {
			t.add(item)
		}
	}
}

// take removes a part and returns its seconds.
func (t partTimes) take(p part) float64 {
	defer delete(t, p)
	return t[p]
}

// byOperator moves the times to the operators of one of a network's plans.
func (t partTimes) byOperator(net *nn.Net, plan []nn.Operator) *LayerTimes {
	times, layers := &LayerTimes{Other: map[string]float64{}}, map[string]nn.Info{}
	for _, l := range net.Layers() {
		layers[l.Name] = l
	}
	for _, op := range plan {
		first := op.Layers[0]
		if slices.ContainsFunc(times.Operators, func(o OperatorTime) bool { return o.Layers[0] == first }) {
			continue // a block's sum or copy has the block's name, and counts for the block
		}
		o := OperatorTime{Operator: op, FirstLayer: layers[first].Layer, Forward: t.take(part{first, "forward"}), Backward: t.take(part{first, "backward"})}
		for _, name := range op.Layers {
			o.MACs += layers[name].MACs
		}
		times.Operators = append(times.Operators, o)
		times.Seconds += o.Forward + o.Backward
	}
	for p, seconds := range t {
		times.Other[p.title()] += seconds
		times.Seconds += seconds
	}
	return times
}

// title names a part outside the operators.
func (p part) title() string {
	switch {
	case p.phase == "packing":
		return "packing weights"
	case p.name == "" || p.name == "teams":
		return "setup"
	}
	return p.name
}
