package optim

import (
	"fmt"
	"math"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/internal/test/golden"
	"convoy/job"
)

// modern has everything that a rule can have beside SGD.
var modern = job.Optimizer{
	Type: job.OptimizerAdamW, WeightDecay: 0.1, Bias: job.Role{LRFactor: job.Given(3)},
	Average: job.Average{Decay: 0.7, Every: 2, Lookahead: true},
}

// TestAverageAndRoles follows the formulas with one parameter of each kind.
func TestAverageAndRoles(t *testing.T) {
	layout := []gradient.Tensor{{Role: gradient.Weight}, {Role: gradient.Bias}, {Role: gradient.Scale}, {Role: gradient.Statistic, Momentum: 0.4}, {Role: gradient.Weight, Frozen: true}}
	for _, a := range []job.Average{{Decay: 0.9}, {Decay: 0.8, Every: 2, Ramp: 3, Lookahead: true}} {
		rule := RuleOf(job.Optimizer{
			WeightDecay: 0.5, DecayBiases: true, Average: a,
			Bias: job.Role{LRFactor: job.Given(4)}, Scale: job.Role{WeightDecay: job.Given(0)},
		})
		p := []float32{1, 2, 3, 4, 5}
		o, s, average := New(rule, nil), StateOf(rule, layout, slices.Clone(p)), slices.Clone(p)
		for n := 1; n <= 7; n++ {
			golden.Near(t, fmt.Sprint(a, " model before step ", n), s.Model(), average, 1e-6)
			g := wave(4, n)
			o.Apply(s, gradient.Vector{Form: s.Form(1), Data: g}, Step{Before: n - 1, Steps: 7, LR: 0.1, Clip: 1}, false)
			p[0] -= 0.1 * (g[0] + 0.5*p[0])
			p[1] -= 0.4 * (g[1] + 0.5*p[1])
			p[2] -= 0.1 * g[2]
			p[3] += 0.4 * (g[3] - p[3])
			if n%max(1, a.Every) == 0 {
				decay := a.Decay * float32(math.Pow(float64(n)/7, float64(a.Ramp)))
				for i := range p {
					average[i] = decay*average[i] + (1-decay)*p[i]
				}
				if a.Lookahead {
					copy(p, average)
				}
			}
			golden.Near(t, fmt.Sprint(a, " parameters after step ", n), s.Params, p, 1e-6)
		}
		next := StateOf(rule, slices.Clone(layout), make([]float32, 5))
		next.Layout[0].Frozen = true
		next.Inherit(s)
		average[0] = p[0]
		golden.Near(t, "inherited model", next.Model(), average, 1e-6)
	}
}

// A round moves the average as far as its local steps would, had they all ended at its parameters.
func TestAverageOfRounds(t *testing.T) {
	for _, c := range []struct {
		average       job.Average
		before, round int
		want          float32
	}{
		{job.Average{Decay: 0.5}, 0, 3, 0.875},
		{job.Average{Decay: 0.5, Every: 4}, 3, 5, 0.75},
		{job.Average{Decay: 0.5, Every: 4}, 4, 3, 0},
		{job.Average{Decay: 0.5, Lookahead: true}, 0, 3, 0.5},
	} {
		rule := RuleFor(job.Recipe{LocalSteps: 5, Optimizer: job.Optimizer{Average: c.average}})
		s := StateOf(rule, []gradient.Tensor{{Role: gradient.Weight}}, []float32{1})
		New(rule, nil).Apply(s, gradient.Summed([]float32{-1}), Step{Before: c.before, Steps: 10, Round: c.round}, false)
		if got := s.Model()[0] - 1; got != c.want {
			t.Errorf("%+v: the average has moved by %v", c, got)
		}
	}
}

// BenchmarkManyTensors updates 600 tensors with 8 million parameters, like densenet121's.
func BenchmarkManyTensors(b *testing.B) {
	var layout []gradient.Tensor
	for range 120 {
		layout = append(layout, weights(65_000)...)
		for _, r := range []gradient.Role{gradient.Scale, gradient.Bias, gradient.Statistic, gradient.Statistic} {
			layout = append(layout, gradient.Tensor{Dims: []int{352}, Role: r, Momentum: 0.1})
		}
	}
	n := formOf(layout, 1).Params
	for _, layout := range [][]gradient.Tensor{weights(n), layout} {
		for _, rule := range []Rule{SGD{Momentum: 0.9, WeightDecay: 0.1, WeightsOnly: true}, RuleOf(modern)} {
			b.Run(fmt.Sprint(len(layout), rule.Slots()), func(b *testing.B) {
				o, s := New(rule, nil), StateOf(rule, layout, wave(n, 1))
				g := gradient.Vector{Form: s.Form(1), Data: wave(n, 2)}
				for b.Loop() {
					o.Apply(s, g, Step{Before: 1, LR: 0.01, Clip: 1}, false)
				}
			})
		}
	}
}
