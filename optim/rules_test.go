package optim

import (
	"maps"
	"math"
	"slices"
	"testing"

	"convoy/gradient"
	"convoy/job"
)

// parsedRecipe has two steps in each epoch.
func parsedRecipe(t *testing.T, lines string) job.Recipe {
	t.Helper()
	f, err := job.Parse([]byte("model: lenet\ndata: digits\nbatch: 8\n"+lines), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	return f.Recipe(job.Data{Train: 16, Test: 1})
}

// TestGoldenRules has the results of torch.optim in float64, after 80 steps.
func TestGoldenRules(t *testing.T) {
	for _, c := range []struct {
		settings string
		want     [3]float64
		digest   string
	}{
		{"momentum: 0.9, dampening: 0.3", [3]float64{0.0325116, 0.0125007, 0.0211186}, "f451a6a75360"},
		{"clip_value: 0.5", [3]float64{0.6881316, -0.3378783, 0.1996558}, "204c039602da"},
		{"type: adam, amsgrad: true, beta2: 0.5", [3]float64{0.6152776, -0.2047759, 0.2037177}, "9ed6f1483d93"},
		{"type: adamw, amsgrad: true, beta2: 0.5", [3]float64{0.7702277, -0.2721619, 0.2647474}, "f09e0fece442"},
		{"type: adamax", [3]float64{0.6908729, -0.2435404, 0.2215046}, "3f1b46f9fe7d"},
		{"type: nadam", [3]float64{0.5051694, -0.2291547, 0.1726596}, "269da4a23829"},
		{"type: radam", [3]float64{0.9550887, -0.3968858, 0.2916577}, "48dd85c61e4d"},
		{"type: adagrad", [3]float64{0.8941249, -0.4138996, 0.2536448}, "19f3e09e2221"},
		{"type: adadelta", [3]float64{0.9980712, -0.4990118, 0.2497106}, "85a05940d15a"},
		{"type: rmsprop", [3]float64{0.2884846, -0.0894957, 0.1932466}, "8f6da3f88fb9"},
		{"type: rmsprop, momentum: 0.5, centered: true", [3]float64{0.1084391, 0.0113729, 0.1010519}, "047c463dae01"},
	} {
		rule := RuleFor(parsedRecipe(t, "optimizer: {lr: 0.05, weight_decay: 0.1, "+c.settings+"}"))
		o, s := New(rule, nil), StateOf(rule, weights(3), []float32{1, -0.5, 0.25})
		for step := range 80 {
			var grad [3]float32
			for i := range grad {
				grad[i] = float32(step*(i+2)%7 - 3)
			}
			o.Apply(s, gradient.Summed(grad[:]), Step{Before: step, LR: 0.05, Clip: 0.25}, false)
		}
		for i, want := range c.want {
			if math.Abs(float64(s.Params[i])-want) > 5e-6 {
				t.Errorf("%s: parameter %d is %v, want %v", c.settings, i, s.Params[i], want)
			}
		}
		if got := s.Digest().String()[:12]; got != c.digest {
			t.Errorf("%s: digest %s, want %s", c.settings, got, c.digest)
		}
	}
}

func TestSlotsOfDeadUnitsStayNormal(t *testing.T) {
	for _, settings := range []string{"adadelta", "adamax", "nadam", "rmsprop, centered: true, momentum: 0.9"} {
		rule := RuleFor(parsedRecipe(t, "optimizer: {lr: 1, beta2: 0.9, type: "+settings+"}"))
		o, s := New(rule, nil), StateOf(rule, weights(1), []float32{1})
		for step := range 1000 {
			o.Apply(s, gradient.Summed([]float32{float32(max(0, 1-step))}), Step{Before: step, LR: 1, Clip: 1}, false)
		}
		if slices.ContainsFunc(s.Slots, func(v []float32) bool { return v[0] != 0 && v[0] < 0x1p-126 }) {
			t.Errorf("%s: slots %v", settings, s.Slots)
		}
	}
}

func TestParameterGroups(t *testing.T) {
	r := parsedRecipe(t, `optimizer: {lr: 1, momentum: 0.9}
average: {decay: 0.5}
schedule: {type: curve, curve: [[2, 1, 0.5]], momentum_curve: [[2, 0.75, 0.5]], points_per_epoch: 2}
parameter_groups:
  - {tensors: [a.0.bias], lr_factor: 0}
  - {tensors: [a], lr_factor: 2, curve: [[2, 0, 1]], momentum_curve: [[2, 0.25]]}
  - {tensors: [ab.bias], weight_decay: 0.5}`)
	o, s := New(RuleFor(r), nil), StateFor(r, append(linear("a.0", 1, 1), linear("ab", 1, 1)...), make([]float32, 4))
	for step := range 2 {
		o.Apply(s, gradient.Summed([]float32{1, 1, 1, 1}), Step{Before: step, LR: r.LearningRate(step), Clip: 1}, false)
	}
	if want := []float32{-2.5, 0, -1.75, -1.5}; !slices.Equal(s.Params, want) {
		t.Errorf("parameters %v, want %v", s.Params, want)
	}
	if _, err := r.GroupsOf(s.Layout[:2]); err == nil {
		t.Error("a group may name a tensor that the network lacks")
	}
}

// BenchmarkRules updates as many parameters as PyTorch's MNIST example has.
func BenchmarkRules(b *testing.B) {
	const n = 1_200_000
	for _, name := range slices.Sorted(maps.Keys(ruleConstructorByType)) {
		b.Run(name, func(b *testing.B) {
			rule := RuleOf(job.Optimizer{Type: name})
			o, s, grad := New(rule, nil), StateOf(rule, weights(n), wave(n, 1)), gradient.Summed(wave(n, 2))
			for b.Loop() {
				o.Apply(s, grad, Step{LR: 0.01, Clip: 1}, false)
			}
		})
	}
}
