package nn

import (
	"slices"

	"convoy/kernels"
)

// A fusable layer is an activation that an epilogue can compute.
type fusable interface {
	activation() kernels.FusedActivation
}

// fuseActivation moves an activation into the epilogue before it. One that follows a residual moves
// to the end of its main branch, where it finds the epilogue of the sum.
var fuseActivation = rewrite{
	name: "activation", when: forBoth,
	about: "a normalisation, scaling or sum computes the activation behind it",
	apply: func(s site) {
		next, ok := s.link(1).layer.(fusable)
		if !ok {
			return
		}
		op := s.link(0).op
		if res, ok := op.(*residual); ok {
			res.main.links = append(res.main.links, s.links[s.i+1])
			s.links = slices.Delete(s.links, s.i+1, s.i+2)
		} else if e := freeEpilogue(op); e != nil {
			e.activation = next.activation()
			s.fuse(2, op)
		}
	},
}
