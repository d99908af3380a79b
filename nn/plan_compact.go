package nn

var compactWeights = rewrite{
	name: "compact", when: forInference,
	about: "weights that never change are packed for few images, where that pays",
	apply: func(s site) {
		switch op := s.link(0).op.(type) {
		case *conv:
			op.plan.Compact()
		case activatedConv:
			op.plan.Compact()
		case *foldedConv:
			op.conv.plan.Compact()
		case *linear:
			op.plan.Fix()
		default:
			return
		}
		s.mark(1)
	},
}
