package symmetry

import "math"

// The features describe edges, whose orientation does not depend on which side is brighter. There are
// three parts, which are tested separately.
const (
	side         = 32 // of the image
	cells        = 8  // the edges are summed in cells × cells squares
	orientations = 4
	regions      = 4 // the first two parts have regions × regions squares

	// brightness says where the image is bright.
	brightness = regions * regions
	// places says where which edges are, as for centred digits.
	places = regions * regions * orientations
	// corners says which edges are next to which, wherever the object is, as for the tip of an arrow.
	corners = len(neighbours) * orientations * orientations

	featureCount = brightness + places + corners
)

var (
	neighbours   = [...][2]int{{0, 1}, {1, -1}, {1, 0}, {1, 1}, {0, 2}, {2, 0}} // rows and columns of cells
	featureParts = [][2]int{{0, brightness}, {brightness, brightness + places}, {brightness + places, featureCount}}
)

// featuresOf returns the features of an image, [channels][side][side], and those of its mirror image.
func featuresOf(image []float32) (own, mirrored []float32) {
	g := gridOf(image)
	return g.features(), g.mirrored().features()
}

// difference subtracts the features of a mirror image from the image's own, in place, and returns own.
// Each part of the result has a norm of about 1, unless the image is symmetric itself.
func difference(own, mirrored []float32) []float32 {
	for _, part := range featureParts {
		a, b := own[part[0]:part[1]], mirrored[part[0]:part[1]]
		size := dot(a, a)
		for i := range a {
			a[i] -= b[i]
		}
		var scale float32
		if squares := dot(a, a); squares > 1e-6*size { // else it is rounding
			scale = float32(1 / math.Sqrt(float64(squares)))
		}
		for i := range a {
			a[i] *= scale
		}
	}
	return own
}

// A cell has the sums of some pixels.
type cell struct {
	value float32
	edges [orientations]float32 // vertical, horizontal and the two diagonals
}

type grid [cells][cells]cell

func gridOf(image []float32) *grid {
	g := new(grid)
	for ; len(image) > 0; image = image[side*side:] {
		for y := 1; y < side-1; y++ {
			for x := 1; x < side-1; x++ {
				i, c := y*side+x, &g[y*cells/side][x*cells/side]
				dx, dy := image[i+1]-image[i-1], image[i+side]-image[i-side]
				// The gradient with its angle doubled is the same for both signs.
				straight, diagonal := float32(dx*dx)-float32(dy*dy), float32(2*float32(dx*dy))
				c.value += image[i]
				c.edges[0] += max(straight, 0)
				c.edges[1] += max(-straight, 0)
				c.edges[2] += max(diagonal, 0)
				c.edges[3] += max(-diagonal, 0)
			}
		}
	}
	return g
}

func (g *grid) mirrored() *grid {
	m := new(grid)
	for y := range g {
		for x, c := range g[y] {
			c.edges[2], c.edges[3] = c.edges[3], c.edges[2]
			m[y][cells-1-x] = c
		}
	}
	return m
}

func (g *grid) features() []float32 {
	all := make([]float32, featureCount)
	for y := range g {
		for x, c := range g[y] {
			region := y*regions/cells*regions + x*regions/cells
			all[region] += c.value
			for o, v := range c.edges {
				all[brightness+region*orientations+o] += float32(math.Sqrt(float64(v)))
			}
			for n, offset := range neighbours {
				if row, column := y+offset[0], x+offset[1]; row < cells && 0 <= column && column < cells {
					addPairs(all[brightness+places+n*orientations*orientations:], c, g[row][column])
				}
			}
		}
	}
	return all
}

func addPairs(sums []float32, a, b cell) {
	for i, v := range a.edges {
		for j, w := range b.edges {
			sums[i*orientations+j] += float32(v * w)
		}
	}
}
