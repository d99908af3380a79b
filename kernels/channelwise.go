package kernels

// Channelwise is the plan of a function of each value with constants for each channel:
//
//	y = activation(FMA(x − mean[c], scale[c], shift[c]) + z)
//
// It computes activations, residual sums, and normalisation by known statistics. It serves
// one caller at a time.
type Channelwise struct {
	folding
	scale float32
	table []float32 // made at its first use

	// The state of the current call.
	pool   *Pool
	all    int // pixels
	passes []columnPass

	whole  span // of the source
	output stripPass
}

// NewChannelwise returns the plan for c channels, with mean and shift 0 and the same scale for
// all channels.
func NewChannelwise(c int, scale float32) *Channelwise {
	return &Channelwise{folding: newFolding(c), scale: scale}
}

func (w *Channelwise) prepare() {
	if w.table != nil {
		return
	}
	w.table = Floats(columnPlanes * w.plane)
	for i := range w.width() {
		w.table[planeScale*w.plane+i] = w.scale
	}
}

// Set copies the constants of the channels into the plan.
func (w *Channelwise) Set(mean, scale, shift []float32) {
	w.prepare()
	for plane, v := range [...][]float32{planeMean: mean, planeScale: scale, planeShift: shift} {
		length("Channelwise.Set", "a vector", len(v), w.c)
		copy(w.of(w.table, plane), v)
	}
	w.repeat(w.table, planeMean, planeShift)
}

// Forward computes y. z is empty if there is no sum. All maps may be windows, and y may be x.
func (w *Channelwise) Forward(p *Pool, pixels int, c FusedActivation, x, z, y Maps) {
	y.check("Channelwise.Forward", "y", pixels, w.c)
	w.passes = append(w.passes, w.forward(c, x, z, y))
	w.run(p, "Channelwise.Forward", pixels)
}

// Output is Forward without a sum, but it does not store y. The source is valid while x and the
// constants are, until the next Output.
func (w *Channelwise) Output(pixels int, c FusedActivation, x Maps) Source {
	x.check("Channelwise.Output", "x", pixels, w.c)
	w.prepare()
	w.whole = span{high: pixels, table: w.table}
	w.output = stripPass{w.forward(c, x, Maps{}, Maps{}), append(w.output.spans[:0], &w.whole)}
	return w.output.source()
}

// Backward replaces gy by the gradient of z, and writes the gradient of x to gx unless gx is
// empty. With add it adds the latter to gx. gx may be gy.
func (w *Channelwise) Backward(p *Pool, pixels int, c FusedActivation, x, z, gy, gx Maps, add bool) {
	gy.check("Channelwise.Backward", "gy", pixels, w.c)
	slope, input := w.backward(c, x, z, gy, gx, add)
	if c.Kind != FusedIdentity {
		w.passes = append(w.passes, slope)
	}
	if gx.V != nil {
		w.passes = append(w.passes, input)
	}
	w.run(p, "Channelwise.Backward", pixels)
}

func (w *Channelwise) run(p *Pool, op string, pixels int) {
	defer func() {
		clear(w.passes)
		w.pool, w.passes = nil, w.passes[:0]
	}()
	w.prepare()
	for i := range w.passes {
		w.passes[i].check(op, pixels)
		w.passes[i].table = w.table
	}
	w.pool, w.all = p, pixels
	p.reserve(2 * w.plane)
	p.run(w.pieces(pixels), (*channelwiseJob)(w))
}

// A channelwiseJob runs all passes over one piece per task, while the piece is in the cache.
type channelwiseJob Channelwise

func (j *channelwiseJob) do(thread, task int) {
	unused := j.pool.space(thread, 2*j.plane)
	for i := range j.passes {
		j.passes[i].run(&j.pool.locals[thread].columns, task*j.piece, min((task+1)*j.piece, j.all), unused)
	}
}
