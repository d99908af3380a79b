package nn

var fuseSum = rewrite{
	name: "sum", when: forBoth,
	about: "the normalisation or scaling at the end of a residual block adds the shortcut",
	apply: func(s site) {
		if res, ok := s.link(0).op.(*residual); ok && res.beforeSum() != nil {
			res.passSum(s)
		}
	},
}

// beforeSum returns the epilogue that could take over from the last operator of main, or nil.
func (s *residual) beforeSum() *epilogue {
	if n := len(s.main.links); n > 1 {
		return freeEpilogue(s.main.links[n-2].op)
	}
	return nil
}

// passSum moves the sum to beforeSum, and removes the operator that had it.
func (s *residual) passSum(at site) {
	e := s.beforeSum()
	*e, s.sum = *s.sum, e
	at.chain, at.i = s.main, len(s.main.links)-2
	at.fuse(2, at.link(0).op)
}
