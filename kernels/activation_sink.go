package kernels

// An activator is a listener that adds a shortcut to finished strips and applies an activation, as a
// Channelwise of scale 1 does.
type activator struct {
	identity *Channelwise
	pass     columnPass
	reported bool
}

func newActivator(channels int) *activator {
	a := &activator{identity: NewChannelwise(channels, 1)}
	a.identity.prepare()
	return a
}

// sink returns y with the activator as its listener. z may be empty. Call finish when y is written,
// and then forget.
func (a *activator) sink(f FusedActivation, z, y Maps) Sink {
	a.pass = a.identity.forward(f, y, z, y)
	a.pass.table = a.identity.table
	return Sink{Maps: y, read: z, listener: a}
}

// finish works on all pixels if the algorithm has reported none. One that begins reports all.
func (a *activator) finish(p *Pool, pixels int) {
	if m := &a.pass.maps; !a.reported {
		a.identity.Forward(p, pixels, a.pass.activation, m[columnX], m[columnZ], m[columnY])
	}
}

func (a *activator) forget() { a.pass, a.reported = columnPass{}, false }

func (a *activator) begin() { a.reported = true }

func (a *activator) finished(l *local, s strip) {
	pass := a.pass
	if s.channels < pass.c {
		pass.c, pass.pixels = s.channels, 1
		for i, m := range pass.maps {
			if m.V != nil {
				pass.maps[i] = m.Window(s.channel)
			}
		}
	}
	pass.run(&l.columns, s.pixel, s.pixel+s.pixels, nil)
}
