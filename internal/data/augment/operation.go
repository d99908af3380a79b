package augment

import (
	"math"

	"convoy/internal/numeric/rng"
)

// An operation is one of the changes of AutoAugment and its successors. It indexes transform.Operations.
type operation int

const (
	opIdentity operation = iota
	opShearX
	opShearY
	opTranslateX
	opTranslateY
	opRotate
	opBrightness
	opColour
	opContrast
	opSharpness
	opPosterize
	opSolarize
	opAutoContrast
	opEqualize
	opInvert
	opSolarizeAdd
)

// operations is the number of operations that TrivialAugment and RandAugment draw from.
const operations = opInvert

// strongest is the last strength of job.Augment.Trivial.
const strongest = 30

// A change is an operation on one example.
type change struct {
	op       operation
	strength float64 // from 0
	negative bool    // for operations with a direction
}

// drawChange draws an operation, one of some strengths and a direction from one random word.
func drawChange(s *rng.Stream, strengths int) change {
	i := below(s, int(operations)*strengths*2)
	return change{op: operation(i / 2 / strengths), strength: float64(i / 2 % strengths), negative: i%2 == 1}
}

// A space has the last strength, and the magnitudes of the operations at that strength.
type space struct{ strongest, shear, right, down, degrees, enhance, droppedBits float64 }

// wide returns the space of TrivialAugmentWide.
func wide(last int) space { return space{float64(last), 0.99, 32, 32, 135, 0.99, 6} }

// standard returns the space of AutoAugment and RandAugment.
func (g shape) standard(last int) space {
	const reach = 150.0 / 331
	return space{float64(last), 0.3, reach * float64(g.width), reach * float64(g.height), 30, 0.9, 4}
}

// operate applies c to the image in w.
func (g shape) operate(w *Work, c change, in space, how sampling) {
	part := func(largest float64) float64 { return largest * c.strength / in.strongest }
	signed := func(largest float64) float64 {
		if c.negative {
			return -part(largest)
		}
		return part(largest)
	}
	factor := uint32(one + int(math.Round(signed(in.enhance*one))))
	switch c.op {
	case opShearX:
		g.warp(w, mapping{xx: 1, yy: 1, xy: signed(in.shear)}, how)
	case opShearY:
		g.warp(w, mapping{xx: 1, yy: 1, yx: signed(in.shear)}, how)
	case opTranslateX:
		g.crop(w, g.moved(0, -int(signed(in.right))), how.border)
	case opTranslateY:
		g.crop(w, g.moved(-int(signed(in.down)), 0), how.border)
	case opRotate:
		g.warp(w, g.rotation(signed(in.degrees)), how)
	case opBrightness:
		scale(w.Image, factor, 0)
	case opColour:
		if g.channels == 3 {
			saturate(w.Image, factor)
		}
	case opContrast:
		scale(w.Image, factor, g.meanGrey(w.Image))
	case opSharpness:
		g.sharpen(w, factor)
	case opPosterize:
		posterize(w.Image, int(math.RoundToEven(part(in.droppedBits))))
	case opSolarize:
		solarize(w.Image, 255-part(255))
	case opAutoContrast:
		g.eachChannel(w.Image, stretch)
	case opEqualize:
		g.eachChannel(w.Image, equalize)
	case opInvert:
		invert(w.Image)
	case opSolarizeAdd:
		lighten(w.Image, int(part(110)))
	}
}
