package nn

var compactInferenceWeights = graphRewrite{
	name: "compact", modes: forInference,
	description: "weights that never change are packed for few images, where that pays",
	apply: func(s rewriteSite) {
		switch op := s.nodeAt(0).op.(type) {
		case *convOp:
			op.plan.Compact()
		case convEpilogueOp:
			op.plan.Compact()
		case *convBatchNormOp:
			op.conv.plan.Compact()
		case *linearOp:
			op.plan.Fix()
		default:
			return
		}
		s.recordRewrite(1)
	},
}
