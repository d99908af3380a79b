package kernels

import (
	"math"
	"unsafe"
)

// Adam applies one step of Adam. With g = Scale·grad + Decay·p, it computes
//
//	m = m + (1 − beta1)·(g − m)
//	v = beta2·v + (1 − beta2)·g·g
//	p = p − LR·Own[0]·m / (Own[1]·√v + epsilon)
//
// The moments m and v are the first two slots, and Own corrects their bias. A decoupled decay
// is not added to g: p is multiplied by 1 − LR·Decay first.
func Adam(b *Block, beta1, beta2, epsilon float32, decoupled bool) {
	decay, keep := b.Decay, float32(1)
	if decoupled {
		decay, keep = 0, 1-float32(b.LR*b.Decay)
	}
	r, pitch := &b.args, uintptr(4*b.Pitch)
	*r = rows{
		g: unsafe.Pointer(&b.Grad[0]), gRow: uintptr(4 * b.GradPitch),
		y: unsafe.Pointer(&b.Params[b.First]), yRow: pitch,
		x: unsafe.Pointer(&b.Slots[0][b.First]), z: unsafe.Pointer(&b.Slots[1][b.First]), xRow: pitch,
		rows: uintptr(b.Rows), n: uintptr(b.Len),
		s:    [4]float32{b.LR * b.Own[0], decay, keep, b.Scale},
		more: [6]float32{1 - beta1, beta2, 1 - beta2, b.Own[1], epsilon},
	}
	r.apply(opAdam, 4)
}

func genericAdam(r *rows) {
	rate, decay, keep, scale := r.s[0], r.s[1], r.s[2], r.s[3]
	new1, old2, new2, unbias, epsilon := r.more[0], r.more[1], r.more[2], r.more[3], r.more[4]
	for row := range r.rows {
		for i := range int(r.n) {
			p, m, v := element(r.y, row*r.yRow, i), element(r.x, row*r.xRow, i), element(r.z, row*r.xRow, i)
			g := float32(scale**element(r.g, row*r.gRow, i)) + float32(decay**p)
			*m += float32(new1 * (g - *m))
			*v = float32(old2**v) + float32(float32(new2*g)*g)
			root := float32(math.Sqrt(float64(*v)))
			*p = float32(keep**p) - float32(rate**m)/(float32(unbias*root)+epsilon)
		}
	}
}
