package kernels

import (
	"fmt"
	"math"
	"slices"

	"convoy/internal/numeric/floats"
)

// Norm describes a normalisation of examples with C channels and Pixels pixels.
type Norm struct {
	C, Pixels int
	// Groups is 0 for batch normalisation, which measures each channel over a micro-batch.
	// Otherwise it divides the channels, and each group is measured over one example.
	Groups  int
	Epsilon float32 // added to the variance
}

// A Normalisation is the plan of a batch or group normalisation, with the sum and the
// activation that follow it:
//
//	y = activation((x − mean) · scale[c] / √(variance + Epsilon) + shift[c] + z)
//
// Each direction passes twice over a unit, which is a micro-batch or an example: once for the
// sums and once for the result. Pieces of at most 256 terms are summed in float32, and added
// in float64 in their order. A plan serves one caller at a time.
type Normalisation struct {
	s Norm
	folding
	cuts  []int
	units []normUnit
	spans []*span // one for each unit
	// measured says that MeasureChannels has summed the units' pieces for the next Forward.
	measured bool

	// The state of the current call.
	pool         *Pool
	scale, shift []float32
	summing      stripPass
	final        columnPass
	shared       *normUnit // the unit that all threads work on
	given        []float32 // the coefficients of given statistics, or nil

	// The state of the sinks and sources.
	listens bool // a sink has begun the summing pass of the next call
	samples []int
	output  stripPass
	input   storeJob

	total []float64
	stack []float32
}

// NewNormalisation plans the normalisation s.
func NewNormalisation(s Norm) *Normalisation {
	if s.C < 1 || s.Pixels < 1 || s.Groups < 0 || s.C%max(s.Groups, 1) != 0 {
		panic(fmt.Sprintf("kernels: normalisation %+v", s))
	}
	return &Normalisation{s: s, folding: newFolding(s.C)}
}

// Bytes returns about how much memory the plan holds for micro-batches with the boundaries cuts.
func (n *Normalisation) Bytes(cuts []int) int {
	examples, units := cuts[len(cuts)-1], len(cuts)-1
	if n.s.Groups > 0 {
		units = examples
	}
	sums := 2 * n.c * (8 + 4*stackDepth(cuts)) // total and stack
	return 4*n.plane*(units*(columnPlanes+2)+2*n.pieces(examples*n.s.Pixels)) + 8*units*unitVectors*n.c + sums
}

// Forward computes y for the micro-batches with the boundaries cuts. scale is [C], or nil for
// ones. z is empty if there is no sum. All maps may be windows.
func (n *Normalisation) Forward(p *Pool, cuts []int, scale, shift []float32, c FusedActivation, x, z, y Maps) {
	const op = "Normalisation.Forward"
	y.check(op, "y", lastCut(op, cuts)*n.s.Pixels, n.c)
	n.normalise(p, op, cuts, scale, shift, n.forward(c, x, z, y))
}

// normalise measures, and then runs the final pass if that has a y.
func (n *Normalisation) normalise(p *Pool, op string, cuts []int, scale, shift []float32, final columnPass) {
	lastCut(op, cuts)
	length(op, "shift", len(shift), n.c)
	if scale != nil {
		length(op, "scale", len(scale), n.c)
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

// Backward follows a Forward with the same c, x and z. It replaces gy by the gradient of
// z, and writes the gradient of x to gx unless gx is empty. With add it adds the latter to gx.
// gx may be gy.
func (n *Normalisation) Backward(p *Pool, c FusedActivation, x, z, gy, gx Maps, add bool) {
	const op = "Normalisation.Backward"
	gy.check(op, "gy", lastCut(op, n.cuts)*n.s.Pixels, n.c)
	slope, input := n.backward(c, x, z, gy, gx, add)
	n.resume(slope)
	n.final = input
	n.run(p, op)
}

// BackwardGiven is Backward for a batch normalisation with frozen running statistics, which forward
// has applied. The gradient of x then depends on no sum, so it passes only once over the maps.
func (n *Normalisation) BackwardGiven(p *Pool, cuts []int, forward *Channelwise, variance []float32, c FusedActivation, x, z, gy, gx Maps, add bool) {
	const op = "Normalisation.BackwardGiven"
	gy.check(op, "gy", lastCut(op, cuts)*n.s.Pixels, n.c)
	length(op, "variance", len(variance), n.c)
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

// Gradients follows Backward or BackwardGiven. It writes the gradients of scale and shift, with the micro-batches
// added as tree.Sum does. gscale may be nil.
func (n *Normalisation) Gradients(gscale, gshift []float32) {
	n.sum(gscale, gshift, func(u *normUnit, gscale, gshift []float64) {
		for c := range gscale {
			gscale[c] += float64(u.products[c] * u.inverse[c])
			gshift[c] += u.sums[c]
		}
	})
}

// Statistics follows the Forward of a batch normalisation. It multiplies the mean and the
// unbiased variance of each micro-batch by its number of examples, and adds the micro-batches
// as tree.Sum does. A single value has no variance: it counts with the assumed one.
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
	n.total, n.stack = floats.Grown(n.total, 2*n.c), floats.Grown(n.stack, 2*n.c*stackDepth(n.cuts))
	s, next := exampleSums{stack: n.stack, width: 2 * n.c}, 0
	for m, end := range n.cuts[1:] {
		clear(n.total)
		for ; next < len(n.units) && n.units[next].high <= end*n.s.Pixels; next++ {
			add(&n.units[next], n.total[:n.c], n.total[n.c:])
		}
		s.push(n.total, n.cuts[m] < end)
	}
	copy(first, s.at(0)[:n.c])
	copy(second, s.at(0)[n.c:])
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
func (n *Normalisation) run(p *Pool, op string) {
	pixels := n.units[len(n.units)-1].high
	n.summing.check(op, pixels)
	n.final.check(op, pixels)
	n.pool = p
	whole := len(n.units)
	if pixels/whole > n.piece {
		whole -= whole % p.threads
	}
	p.run(whole, (*unitsJob)(n))
	for i := whole; i < len(n.units); i++ {
		n.shared = &n.units[i]
		n.shared.compute(func(pieces int) { p.run(pieces, (*sharedUnitJob)(n)) })
	}
	n.pool, n.scale, n.shift, n.summing, n.final = nil, nil, nil, stripPass{}, columnPass{}
}

// A unitsJob computes one unit per task.
type unitsJob Normalisation

func (j *unitsJob) do(thread, task int) {
	u := &j.units[task]
	u.compute(func(pieces int) {
		for i := range pieces {
			u.computePiece(thread, i)
		}
	})
}

// A sharedUnitJob computes one piece of a unit per task.
type sharedUnitJob Normalisation

func (j *sharedUnitJob) do(thread, task int) { j.shared.computePiece(thread, task) }
