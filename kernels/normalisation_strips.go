package kernels

// This file lets the convolutions around a Normalisation run its passes.

// sampledPixels is from how many pixels of a unit on it pays to compute the samples twice.
const sampledPixels = 2048

// Input returns x as the sink of the convolution before the normalisation. The next call must be
// a Forward or Output with the same cuts and x. That call sums only the values that the sink has
// not summed.
func (n *Normalisation) Input(cuts []int, x Maps) Sink {
	pixels := lastCut("Normalisation.Input", cuts) * n.s.Pixels
	x.check("Normalisation.Input", "x", pixels, n.c)
	n.divide(cuts)
	if n.listens = pixels >= sampledPixels*len(n.units); !n.listens {
		return Sink{Maps: x}
	}
	n.beginSums(n.moments(x))
	n.samples = n.samples[:0]
	for i := range n.units {
		samples := n.units[i].samples()
		n.samples = append(n.samples, samples[:]...)
	}
	return Sink{Maps: x, samples: n.samples, listener: (*momentsListener)(n)}
}

// A momentsListener guesses the means before it sums.
type momentsListener Normalisation

func (m *momentsListener) begin() {
	for i := range m.units {
		m.units[i].guessMeans()
	}
}

func (m *momentsListener) finished(l *local, s strip) { m.summing.finished(l, s) }

// Output is Forward without a sum, but it does not store y. The source is valid while x is, until
// the next Input, Forward or Output.
func (n *Normalisation) Output(p *Pool, cuts []int, scale, shift []float32, c FusedActivation, x Maps) Source {
	n.normalise(p, "Normalisation.Output", cuts, scale, shift, n.forward(c, x, Maps{}, Maps{}))
	n.output = stripPass{n.forward(c, x, Maps{}, Maps{}), n.spans}
	return n.output.source()
}

// OutputGradient follows a Forward without a sum or an Output, with the same c and x. It returns
// gy as the sink of the operation after the normalisation. The next call must be a Backward or
// InputGradient with the same arguments. That call does only the work that the sink has not
// done.
func (n *Normalisation) OutputGradient(c FusedActivation, x, gy Maps) Sink {
	slope, _ := n.backward(c, x, Maps{}, gy, Maps{}, false)
	slope.check("Normalisation.OutputGradient", n.units[len(n.units)-1].high)
	n.beginSums(slope)
	n.listens = true
	return Sink{Maps: gy, read: x, listener: &n.summing}
}

// InputGradient is Backward without add, but it does not store the gradient of x. The source is
// valid while x and gy are. A convolution that is better served by stored maps stores it in gx.
func (n *Normalisation) InputGradient(p *Pool, c FusedActivation, x, z, gy, gx Maps) Source {
	_, input := n.backward(c, x, z, gy, gx, false)
	input.check("Normalisation.InputGradient", lastCut("Normalisation.InputGradient", n.cuts)*n.s.Pixels)
	n.Backward(p, c, x, z, gy, Maps{}, false)
	n.input = storeJob{stripPass: stripPass{input, n.spans}}
	source := n.input.source()
	source.store = &n.input
	return source
}

// A storeJob runs a pass that computes y, one piece per task.
type storeJob struct {
	stripPass
	pool *Pool
}

// run returns y.
func (j *storeJob) run(p *Pool) Maps {
	j.pool = p
	p.run(j.pieces(j.spans[len(j.spans)-1].high), j)
	j.pool = nil
	return j.maps[columnY]
}

func (j *storeJob) do(thread, task int) {
	pass, low, high := j.columnPass, task*j.piece, (task+1)*j.piece
	for _, u := range j.from(low) {
		if u.low >= high {
			return
		}
		pass.table = u.table
		pass.run(&j.pool.locals[thread].columns, max(low, u.low), min(high, u.high), nil)
	}
}
