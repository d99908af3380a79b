package nn

// A rectifier is an operator whose kernel can apply a ReLU to its output.
type rectifier interface{ rectify() }

func (c *conv) rectify()   { c.relu = true }
func (l *linear) rectify() { l.relu = true }

var fuseReLU = rewrite{
	name: "relu", when: forBoth,
	about: "a convolution or linear layer computes the ReLU behind it",
	apply: func(s site) {
		if op, ok := s.link(0).op.(rectifier); ok && s.link(1).layer == (ReLU{}) {
			op.rectify()
			s.fuse(2, s.link(0).op)
		}
	},
}
