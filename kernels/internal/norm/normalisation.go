// Package norm computes normalisations and gates, with the residual sum and the activation that
// follow them in the same pass. Most of them share the inner loops of columns.go. The types of the
// same names in package kernels document the exported methods.
package norm

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/tensor"
)

// Shape is the shape of a normalisation, as kernels.Norm describes it.
type Shape struct {
	C, Pixels, Groups int
	Epsilon           float32
}

// A Normalisation is the plan of a batch or group normalisation. Each direction passes twice over a
// unit, which is a micro-batch or an example: once for the sums and once for the result.
type Normalisation struct {
	s Shape
	folding
	cuts  []int
	units []normUnit
	spans []*span // one for each unit
	// measured says that MeasureChannels has summed the units' pieces for the next Forward.
	measured bool

	// The state of the current call.
	scale, shift []float32
	summing      stripPass
	final        columnPass
	shared       *normUnit       // the unit that all threads work on
	channels     split.Partition // divides its channels among the tasks that measure
	channelGroup int             // the unit of channels
	given        []float32       // the coefficients of given statistics, or nil

	// The state of the sinks and inputs.
	listens bool // a sink has begun the summing pass of the next call
	samples []int
	output  stripPass
	stored  storeJob

	totals split.ExampleSums
}

func NewNormalisation(s Shape) *Normalisation {
	if s.C < 1 || s.Pixels < 1 || s.Groups < 0 || s.C%max(s.Groups, 1) != 0 {
		panic(fmt.Sprintf("kernels: normalisation %+v", s))
	}
	return &Normalisation{s: s, folding: newFolding(s.C)}
}

func (n *Normalisation) Bytes(cuts []int) int {
	examples, units := cuts[len(cuts)-1], len(cuts)-1
	if n.s.Groups > 0 {
		units = examples
	}
	sums := 2 * n.c * (8 + 4*split.StackDepth(cuts)) // total and stack
	return 4*n.plane*(units*(columnPlanes+2)+2*n.pieces(examples*n.s.Pixels)) + 8*units*unitVectors*n.c + sums
}

func (n *Normalisation) Forward(p *threads.Pool, cuts []int, scale, shift []float32, c Activation, x, z, y tensor.Maps) {
	const op = "Normalisation.Forward"
	y.Check(op, "y", tensor.LastCut(op, cuts)*n.s.Pixels, n.c)
	n.normalise(p, op, cuts, scale, shift, n.forward(c, x, z, y))
}

// normalise measures, and then runs the final pass if that has a y.
func (n *Normalisation) normalise(p *threads.Pool, op string, cuts []int, scale, shift []float32, final columnPass) {
	tensor.LastCut(op, cuts)
	tensor.Length(op, "shift", len(shift), n.c)
	if scale != nil {
		tensor.Length(op, "scale", len(scale), n.c)
	}
	n.divide(cuts)
	n.resume(n.moments(final.maps[columnX]))
	n.final, n.scale, n.shift = final, scale, shift
	n.run(p, op)
	n.measured = false
}

// beginSums begins a summing pass.
func (n *Normalisation) beginSums(pass columnPass) {
	n.summing = stripPass{pass, n.spans}
	n.summing.restart()
}

// resume is beginSums, unless a sink has begun the pass.
func (n *Normalisation) resume(pass columnPass) {
	if !n.listens || n.summing.form != pass.form {
		n.beginSums(pass)
	}
	n.listens = false
}

func (n *Normalisation) Backward(p *threads.Pool, c Activation, x, z, gy, gx tensor.Maps, add bool) {
	const op = "Normalisation.Backward"
	gy.Check(op, "gy", tensor.LastCut(op, n.cuts)*n.s.Pixels, n.c)
	slope, input := n.backward(c, x, z, gy, gx, add)
	n.resume(slope)
	n.final = input
	n.run(p, op)
}

func (n *Normalisation) BackwardGiven(p *threads.Pool, cuts []int, forward *Channelwise, variance []float32, c Activation, x, z, gy, gx tensor.Maps, add bool) {
	const op = "Normalisation.BackwardGiven"
	gy.Check(op, "gy", tensor.LastCut(op, cuts)*n.s.Pixels, n.c)
	tensor.Length(op, "variance", len(variance), n.c)
	n.divide(cuts)
	inverse := n.units[0].inverse
	for c, v := range variance {
		inverse[c] = 1 / math.Sqrt(float64(v)+float64(n.s.Epsilon))
	}
	for i := range n.units {
		copy(n.units[i].inverse, inverse)
	}
	n.summing.columnPass, n.final = n.backward(c, x, z, gy, gx, add)
	n.given = forward.table
	n.run(p, op)
	n.given = nil
}

func (n *Normalisation) Gradients(gscale, gshift []float32) {
	n.sum(gscale, gshift, func(u *normUnit, gscale, gshift []float64) {
		for c := range gscale {
			gscale[c] += float64(u.products[c] * u.inverse[c])
			gshift[c] += u.sums[c]
		}
	})
}

func (n *Normalisation) Statistics(assumed, mean, variance []float32) {
	n.sum(mean, variance, func(u *normUnit, mean, variance []float64) {
		values := float64(u.high - u.low)
		examples := values / float64(n.s.Pixels)
		unbiased := examples * values / max(values-1, 1)
		for c, m := range n.of(u.table, planeMean) {
			mean[c], variance[c] = examples*float64(m), unbiased*u.variance[c]
			if values == 1 {
				variance[c] = float64(assumed[c])
			}
		}
	})
}

// sum adds two vectors of each unit: in order within a micro-batch, then in the tree.
func (n *Normalisation) sum(first, second []float32, add func(u *normUnit, first, second []float64)) {
	next := 0
	sums := n.totals.Sum(n.cuts, 2*n.c, func(_, end int, total []float64) {
		for ; next < len(n.units) && n.units[next].high <= end*n.s.Pixels; next++ {
			add(&n.units[next], total[:n.c], total[n.c:])
		}
	})
	copy(first, sums[:n.c])
	copy(second, sums[n.c:])
}

// divide cuts the examples into units.
func (n *Normalisation) divide(cuts []int) {
	n.cuts, n.units = append(n.cuts[:0], cuts...), n.units[:0]
	for m, end := range cuts[1:] {
		size := end - cuts[m]
		if n.s.Groups > 0 {
			size = 1
		}
		for low := cuts[m]; low < end; low += size {
			i := len(n.units)
			n.units = slices.Grow(n.units, 1)[:i+1]
			n.units[i].place(n, low*n.s.Pixels, (low+size)*n.s.Pixels)
		}
	}
	n.spans = n.spans[:0]
	for i := range n.units {
		n.spans = append(n.spans, &n.units[i].span)
	}
}

// run gives each thread whole units, as long as there is one for each. All threads share each
// of the remaining units.
func (n *Normalisation) run(p *threads.Pool, op string) {
	pixels := n.units[len(n.units)-1].high
	n.summing.check(op, pixels)
	n.final.check(op, pixels)
	whole := len(n.units)
	if pixels/whole > n.piece {
		whole -= whole % p.Threads()
	}
	p.Run(whole, (*unitsJob)(n))
	for i := whole; i < len(n.units); i++ {
		n.shared = &n.units[i]
		n.shared.compute(func(pieces int) { p.Run(pieces, (*sharedUnitJob)(n)) }, func() { n.measureShared(p) })
	}
	n.scale, n.shift, n.summing, n.final = nil, nil, stripPass{}, columnPass{}
}

// A unitsJob computes one unit per task.
type unitsJob Normalisation

func (j *unitsJob) Do(th *threads.Thread, task int) {
	u := &j.units[task]
	u.compute(func(pieces int) {
		for i := range pieces {
			u.computePiece(th, i)
		}
	}, func() { u.measure(0, j.c) })
}

// A sharedUnitJob computes one piece of a unit per task.
type sharedUnitJob Normalisation

func (j *sharedUnitJob) Do(th *threads.Thread, task int) { j.shared.computePiece(th, task) }

// measureShared measures the unit that all threads work on.
func (n *Normalisation) measureShared(p *threads.Pool) {
	size := max(lineChannels/n.together(), 1) * n.together()
	groups := split.Even(n.c, size).Parts
	n.channels = split.Partition{N: groups, Parts: min(groups, p.Threads(), (len(n.shared.pieces)+channelCost*n.c)/measuredFloats+1)}
	n.channelGroup = size
	p.Run(n.channels.Parts, (*measureJob)(n))
}

const (
	lineChannels   = 8       // whose totals fill a cache line
	measuredFloats = 4 << 10 // sums that a task adds at least
	channelCost    = 16      // sums that take as long as a channel's coefficients
)

// together returns how many channels are measured together.
func (n *Normalisation) together() int {
	if n.s.Groups > 0 {
		return n.c / n.s.Groups
	}
	return 1
}

// A measureJob measures some channels per task.
type measureJob Normalisation

func (j *measureJob) Do(_ *threads.Thread, task int) {
	j.shared.measure(j.channelGroup*j.channels.From(task), min(j.channelGroup*j.channels.From(task+1), j.c))
}
