package nn

import "convoy/kernels"

// shareMoments finds the batch normalisations that read the first channels of a dense block's output:
// at the start of its layers, and behind it. The block measures each new channel for all of them.
var shareMoments = rewrite{
	name: "shared-moments", when: forTraining,
	about: "a dense block measures each channel once for all its batch normalisations",
	apply: func(s site) {
		d, ok := s.link(0).op.(*dense)
		if !ok {
			return
		}
		var m readers
		for _, c := range d.chains {
			m.add(c.links[0].op)
		}
		m.add(s.link(1).op)
		if len(m.norms) > 0 {
			d.written = m.measure
			s.mark(1)
		}
	},
}

// readers are the normalisations of one block.
type readers struct {
	norms []*batchNorm
	plans []*kernels.Normalisation // of the current call
}

func (m *readers) add(op operator) {
	if n, ok := op.(*batchNorm); ok {
		m.norms = append(m.norms, n)
	}
}

// measure measures new channels for all normalisations that will read them.
func (m *readers) measure(r *run, y kernels.Maps, first, end int) {
	if r.labels == nil { // Features may stop before the last normalisation
		return
	}
	m.plans = m.plans[:0]
	for _, n := range m.norms {
		if n.s.C >= end && n.measures(r) {
			m.plans = append(m.plans, n.plan)
		}
	}
	kernels.MeasureChannels(r.pool, m.plans, r.cuts, y, first, end)
}
