package nn

var packWeightsForSmallBatches = graphRewrite{
	name: "compact", modes: forInference,
	description: "weights that never change are packed for few images, where that pays",
	apply: func(s rewriteSite) {
		switch op := s.nodeAt(0).op.(type) {
		case *convOp:
			op.kernelPlan.Compact()
		case convEpilogueOp:
			op.kernelPlan.Compact()
		case *convBatchNormOp:
			op.conv.kernelPlan.Compact()
		case *linearOp:
			op.kernelPlan.Fix()
		default:
			return
		}
		s.recordRewrite(1)
	},
}
