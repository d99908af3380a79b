package augment

import (
	"math"

	"convoy/internal/numeric/fmath"
)

// A mapping takes a point (x, y) of the new image to the point
//
//	(xx·x + xy·y + x0, yx·x + yy·y + y0) ÷ (wx·x + wy·y + 1)
//
// of the old one. It is affine if wx and wy are 0.
type mapping struct{ xx, xy, x0, yx, yy, y0, wx, wy float64 }

// row maps the centres of the pixels of a row.
func (m *mapping) row(points []point, row int) {
	if m.wx != 0 || m.wy != 0 {
		for i := range points {
			x, y := float64(i)+0.5, float64(row)+0.5
			shrink := 1 / (dot(m.wx, x, m.wy, y) + 1)
			points[i] = point{fixedPoint((dot(m.xx, x, m.xy, y) + m.x0) * shrink), fixedPoint((dot(m.yx, x, m.yy, y) + m.y0) * shrink)}
		}
		return
	}
	xx, xy, yx, yy := fixedPoint(m.xx), fixedPoint(m.xy), fixedPoint(m.yx), fixedPoint(m.yy)
	x, y := fixedPoint(m.x0)+(xx+xy)/2+int64(row)*xy, fixedPoint(m.y0)+(yx+yy)/2+int64(row)*yy
	for i := range points {
		points[i] = point{x, y}
		x, y = x+xx, y+yx
	}
}

// dot returns a·b + c·d, without fusing the operations.
func dot(a, b, c, d float64) float64 { return float64(a*b) + float64(c*d) }

func half(n int) float64 { return float64(float64(n) / 2) }

func sinCos(degrees float64) (sin, cos float64) {
	angle := float64(degrees * (math.Pi / 180))
	return fmath.Sin(angle), fmath.Cos(angle)
}

// about returns the linear mapping m with the fixed point (x, y), followed by a shift of the image.
func (m mapping) about(x, y, right, down float64) mapping {
	m.x0 = x - float64(m.xx*(x+right)) - float64(m.xy*(y+down))
	m.y0 = y - float64(m.yx*(x+right)) - float64(m.yy*(y+down))
	return m
}

// turning turns an image anticlockwise.
func turning(degrees float64) mapping {
	sin, cos := sinCos(degrees)
	return mapping{xx: cos, xy: -sin, yx: sin, yy: cos}
}

// rotation turns an image anticlockwise around its centre.
func (g shape) rotation(degrees float64) mapping {
	return turning(degrees).about(half(g.width), half(g.height), 0, 0)
}

// extent returns the number of pixels that a·x + b·y + c touches while (x, y) covers the image.
func (g shape) extent(a, b, c float64) int {
	const noise = 1e-9 // of the sine of a right angle
	across, down := float64(a*float64(g.width)), float64(b*float64(g.height))
	return int(math.Ceil(c+max(across, 0)+max(down, 0)-noise) - math.Floor(c+min(across, 0)+min(down, 0)+noise))
}

// skewing zooms an image, shears it horizontally and vertically, and turns it clockwise. Angles are in degrees.
func skewing(degrees, shearX, shearY, zoomX, zoomY float64) mapping {
	slope := func(degrees float64) float64 {
		sin, cos := sinCos(degrees)
		return sin / cos
	}
	m, x, y := turning(-degrees), slope(shearX), slope(shearY)
	m.yx, m.yy = m.yx+float64(y*m.xx), m.yy+float64(y*m.xy)
	m.xx, m.xy = m.xx+float64(x*m.yx), m.xy+float64(x*m.yy)
	return mapping{xx: m.xx / zoomX, xy: m.xy / zoomX, yx: m.yx / zoomY, yy: m.yy / zoomY}
}

// projection moves the corner pixels of the image to four points, clockwise from the top left. It inverts
// the projective mapping from the unit square to those points.
func (g shape) projection(x, y [4]float64) mapping {
	det := func(a, b, c, d float64) float64 { return float64(a*d) - float64(b*c) }
	skewX, skewY := x[0]-x[1]+x[2]-x[3], y[0]-y[1]+y[2]-y[3]
	corner := det(x[1]-x[2], x[3]-x[2], y[1]-y[2], y[3]-y[2])
	u, v := det(skewX, x[3]-x[2], skewY, y[3]-y[2])/corner, det(x[1]-x[2], skewX, y[1]-y[2], skewY)/corner
	a, b, c := float64((1+u)*x[1])-x[0], float64((1+v)*x[3])-x[0], x[0]
	d, e, f := float64((1+u)*y[1])-y[0], float64((1+v)*y[3])-y[0], y[0]
	unit := det(a, b, d, e)
	across, down := float64(g.width-1)/unit, float64(g.height-1)/unit
	return mapping{
		across * det(e, f, v, 1), across * det(c, b, 1, v), across * det(b, c, e, f),
		down * det(f, d, 1, u), down * det(a, c, u, 1), down * det(c, a, f, d),
		det(d, e, u, v) / unit, det(b, a, v, u) / unit,
	}
}
