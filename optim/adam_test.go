package optim

import (
	"fmt"
	"testing"

	"convoy/gradient"
	"convoy/internal/test/golden"
	"convoy/job"
)

// TestGoldenAdam follows PyTorch over five steps, which follow 70 of another optimizer.
func TestGoldenAdam(t *testing.T) {
	golden.Each(t, "adam*", func(t *testing.T, c golden.Case) {
		beta := func(i int) job.Optional { return job.Given(float32(c.Meta["betas"].([]any)[i].(float64))) }
		rule := RuleOf(job.Optimizer{Type: c.Meta["op"].(string), Beta1: beta(0), Beta2: beta(1), WeightDecay: float32(c.Float("weight_decay"))})
		s := StateOf(rule, weights(c.Dims("p0")...), c.F32("p0"))
		for i := range 5 {
			at := Step{Before: 70 + i, Missed: 70, LR: float32(c.Float("lr")), Clip: 1}
			New(rule, nil).Apply(s, gradient.Summed(c.F32(fmt.Sprint("g", i))), at, false)
			c.Near(t, fmt.Sprint("p", i+1), s.Params, 2e-6)
		}
	})
}
