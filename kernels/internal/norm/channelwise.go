package norm

import (
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A Channelwise is the plan of a function of each value with constants for each channel.
type Channelwise struct {
	folding
	scale float32
	table []float32 // made at its first use

	// The state of the current call.
	all    int // pixels
	passes []columnPass

	whole  span // of Output
	output stripPass
}

func NewChannelwise(c int, scale float32) *Channelwise {
	return &Channelwise{folding: newFolding(c), scale: scale}
}

func (w *Channelwise) prepare() {
	if w.table != nil {
		return
	}
	w.table = floats.Aligned(columnPlanes * w.plane)
	for i := range w.width() {
		w.table[planeScale*w.plane+i] = w.scale
	}
}

func (w *Channelwise) Set(mean, scale, shift []float32) {
	w.prepare()
	for plane, v := range [...][]float32{planeMean: mean, planeScale: scale, planeShift: shift} {
		tensor.Length("Channelwise.Set", "a vector", len(v), w.c)
		copy(w.of(w.table, plane), v)
	}
	w.repeat(w.table, planeMean, planeShift)
}

func (w *Channelwise) Forward(p *threads.Pool, pixels int, c Activation, x, z, y tensor.Maps) {
	y.Check("Channelwise.Forward", "y", pixels, w.c)
	w.passes = append(w.passes, w.forward(c, x, z, y))
	w.run(p, "Channelwise.Forward", pixels)
}

func (w *Channelwise) Output(pixels int, c Activation, x tensor.Maps) strips.Input {
	x.Check("Channelwise.Output", "x", pixels, w.c)
	w.prepare()
	w.whole = span{high: pixels, table: w.table}
	w.output = stripPass{w.forward(c, x, tensor.Maps{}, tensor.Maps{}), append(w.output.spans[:0], &w.whole)}
	return w.output.input()
}

func (w *Channelwise) Backward(p *threads.Pool, pixels int, c Activation, x, z, gy, gx tensor.Maps, add bool) {
	gy.Check("Channelwise.Backward", "gy", pixels, w.c)
	slope, input := w.backward(c, x, z, gy, gx, add)
	if c.Kind != Identity {
		w.passes = append(w.passes, slope)
	}
	if gx.V != nil {
		w.passes = append(w.passes, input)
	}
	w.run(p, "Channelwise.Backward", pixels)
}

func (w *Channelwise) run(p *threads.Pool, op string, pixels int) {
	defer func() {
		clear(w.passes)
		w.passes = w.passes[:0]
	}()
	w.prepare()
	for i := range w.passes {
		w.passes[i].check(op, pixels)
		w.passes[i].table = w.table
	}
	w.all = pixels
	p.Reserve(2 * w.plane)
	p.Run(w.pieces(pixels), (*channelwiseJob)(w))
}

// A channelwiseJob runs all passes over one piece per task, while the piece is in the cache.
type channelwiseJob Channelwise

func (j *channelwiseJob) Do(th *threads.Thread, task int) {
	unused := th.Space(2 * j.plane)
	for i := range j.passes {
		j.passes[i].run(th, task*j.piece, min((task+1)*j.piece, j.all), unused)
	}
}

// An Activator adds a shortcut to a convolution's outputs and applies an activation while they are in
// the cache, as a Channelwise of scale 1 does.
type Activator struct{ pass columnPass }

// NewActivator returns the activator for up to the given number of channels.
func NewActivator(channels int) *Activator {
	identity := NewChannelwise(channels, 1)
	identity.prepare()
	return &Activator{columnPass{folding: identity.folding, table: identity.table}}
}

// Sink returns y with the activator as its listener, for an algorithm that reports all strips. z may
// be empty. Call forget when y is written.
func (a *Activator) Sink(f Activation, z, y tensor.Maps) strips.Sink {
	a.pass.form, a.pass.activation, a.pass.maps = formValue.or(z.V != nil), f, [columnMaps]tensor.Maps{y, z, {}, y}
	return strips.Sink{Maps: y, Read: z, Listener: a}
}

// Forget drops the maps of the sink.
func (a *Activator) Forget() { a.pass.maps = [columnMaps]tensor.Maps{} }

func (*Activator) Begin() {}

func (a *Activator) Finished(th *threads.Thread, s strips.Strip) {
	pass := a.pass
	if s.Channels < pass.c {
		pass.c, pass.pixels = s.Channels, 1
		for i, m := range pass.maps {
			if m.V != nil {
				pass.maps[i] = m.Window(s.Channel)
			}
		}
	}
	pass.run(th, s.Pixel, s.Pixel+s.Pixels, nil)
}

// Apply applies f to the first channels of some pixels of y. Several threads may call it at a time.
func (a *Activator) Apply(th *threads.Thread, f Activation, y tensor.Maps, pixels, channels int) {
	pass := a.pass.forward(f, y, tensor.Maps{}, y)
	pass.c, pass.pixels, pass.table = channels, 1, a.pass.table
	pass.run(th, 0, pixels, nil)
}
