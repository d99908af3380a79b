package optim

import (
	"sort"

	"convoy/gradient"
	"convoy/kernels"
)

// A span is parameters that are updated alike, from the end of the span before to end.
type span struct {
	end int
	treatment
}

// A treatment is what a step does to a tensor.
type treatment struct {
	frozen, statistic bool
	scalars           kernels.Scalars
}

// plan computes the scalars of a step, and joins neighbours that have the same.
func (o *Optimizer) plan(at Step) {
	var scalars [gradient.Statistic]kernels.Scalars // by role
	for r := range scalars {
		scalars[r] = o.rule.At(at, gradient.Role(r))
	}
	end := 0
	o.spans = o.spans[:0]
	for _, t := range o.state.Layout {
		end += t.Len()
		s := span{end: end}
		switch {
		case t.Frozen:
			s.frozen = true
		case t.Role == gradient.Statistic:
			s.statistic, s.scalars.LR = true, t.Momentum
		default:
			s.scalars = scalars[t.Role]
		}
		if n := len(o.spans); n > 0 && o.spans[n-1].treatment == s.treatment {
			o.spans[n-1].end = end
		} else {
			o.spans = append(o.spans, s)
		}
	}
}

// updateRange updates elements [low, high).
func (o *Optimizer) updateRange(low, high int) {
	o.averaging.before(o.state.Params, low, high)
	for i := sort.Search(len(o.spans), func(i int) bool { return o.spans[i].end > low }); low < high; i++ {
		s := &o.spans[i]
		end := min(high, s.end)
		if !s.frozen {
			o.updateAlike(s, low, end)
			o.averaging.after(o.state.Params, low, end)
		}
		low = end
	}
}

// updateAlike updates elements [low, high) of a span.
func (o *Optimizer) updateAlike(s *span, low, high int) {
	rule := kernels.Rule(o.rule)
	if s.statistic {
		rule = statistics{}
	}
	for low < high {
		end, product := o.factors.next(low, high)
		if product == nil {
			first, last := o.grad.Window(low, end)
			kernels.Apply(rule, s.scalars, o.state.Params, o.state.Slots, low, o.grad.Data[first:last])
		} else {
			product.Apply(rule, s.scalars, o.state.Params, o.state.Slots, low, end-low, low-product.first)
		}
		low = end
	}
}
