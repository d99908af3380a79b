package main

// An update is one variant of Descend. x is the velocity, g the gradient and y the parameters.
type update struct{ momentum, decay, nesterov bool }

func (o update) name() string {
	name := "Update"
	switch {
	case o.nesterov:
		name += "Nesterov"
	case o.momentum:
		name += "Momentum"
	}
	if o.decay {
		name += "Decay"
	}
	return name
}

func (o update) setup(k *rowsKernel) func(u int) {
	if !o.momentum {
		k.operands = "gy"
	}
	lr, decay, momentum, scale := k.vector(), k.vector(), k.vector(), k.vector()
	for i, v := range []vec{lr, decay, momentum, scale} {
		k.broadcast(v, at(k.args, offsetOf("rows.s")+4*i))
	}
	p, g, v := k.vector(), k.vector(), k.vector()
	return func(u int) {
		k.load(g, k.vectorOf(k.g, u))
		k.mulv(g, scale, g)
		k.load(p, k.vectorOf(k.y, u))
		if o.decay {
			k.mulv(v, decay, p)
			k.addv(g, g, v)
		}
		step := g
		if o.momentum {
			k.load(v, k.vectorOf(k.x, u))
			k.mulv(v, momentum, v)
			k.addv(v, v, g)
			k.store(v, k.vectorOf(k.x, u))
			step = v
			if o.nesterov {
				k.mulv(v, momentum, v)
				k.addv(v, g, v)
			}
		}
		k.mulv(step, lr, step)
		k.subv(p, p, step)
		k.store(p, k.vectorOf(k.y, u))
	}
}

// adam emits Adam's step. x and z are the first and second moments, g the gradient and y the
// parameters.
func (k *rowsKernel) adam() func(u int) {
	s := k.take(9)
	for i, v := range s {
		k.broadcast(v, at(k.args, offsetOf("rows.s")+4*i))
	}
	rate, decay, keep, scale, new1, old2, new2, unbias, epsilon := s[0], s[1], s[2], s[3], s[4], s[5], s[6], s[7], s[8]
	p, g, m, v, t := k.vector(), k.vector(), k.vector(), k.vector(), k.vector()
	return func(u int) {
		k.load(g, k.vectorOf(k.g, u))
		k.load(p, k.vectorOf(k.y, u))
		k.mulv(g, scale, g)
		k.mulv(t, decay, p)
		k.addv(g, g, t)

		k.load(m, k.vectorOf(k.x, u))
		k.subv(t, g, m)
		k.mulv(t, new1, t)
		k.addv(m, m, t)
		k.store(m, k.vectorOf(k.x, u))

		k.load(v, k.vectorOf(k.z, u))
		k.mulv(v, old2, v)
		k.mulv(t, new2, g)
		k.mulv(t, t, g)
		k.addv(v, v, t)
		k.store(v, k.vectorOf(k.z, u))

		k.sqrt(v, v)
		k.mulv(v, unbias, v)
		k.addv(v, v, epsilon)
		k.mulv(m, rate, m)
		k.divv(m, m, v)
		k.mulv(p, keep, p)
		k.subv(p, p, m)
		k.store(p, k.vectorOf(k.y, u))
	}
}

func (k *rowsKernel) approach() func(u int) {
	share, x, y := k.vector(), k.vector(), k.vector()
	k.broadcast(share, at(k.args, offsetOf("rows.s")))
	return func(u int) {
		k.load(x, k.vectorOf(k.x, u))
		k.load(y, k.vectorOf(k.y, u))
		k.subv(x, x, y)
		k.mulv(x, share, x)
		k.addv(y, y, x)
		k.store(y, k.vectorOf(k.y, u))
	}
}
