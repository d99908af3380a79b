package nn

// A reluFuser is an operator whose kernel can apply a ReLU to its output.
type reluFuser interface{ enableFusedReLU() }

func (c *convOp) enableFusedReLU()   { c.fusesReLU = true }
func (l *linearOp) enableFusedReLU() { l.fusesReLU = true }

var fuseReLU = graphRewrite{
	name: "relu", modes: forTrainingAndInference,
	description: "a convolution or linear layer computes the ReLU behind it",
	apply: func(s rewriteSite) {
		if op, ok := s.nodeAt(0).op.(reluFuser); ok && s.nodeAt(1).firstSourceLayer == (ReLU{}) {
			op.enableFusedReLU()
			s.fuseNodes(2, s.nodeAt(0).op)
		}
	},
}
