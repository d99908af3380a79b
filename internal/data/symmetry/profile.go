package symmetry

import (
	"math"
	"slices"
)

// minVariance is added to the variance of each feature, so that a feature that hardly varies cannot decide a
// distance alone. Its root is about one step of an 8-bit pixel.
const minVariance = 1e-5

// A description splits the features of one image into two components. Mirroring the image keeps the
// symmetric component and negates the antisymmetric one.
type description struct {
	symmetric     []float32 // ends with the mean of each channel, so that classes can differ by colour
	antisymmetric []float32
	difference    []float32 // the antisymmetric component, with each part scaled to a norm of 1
}

// describe returns the description of an image, [channels][side][side]. It scales each part of the features
// to a norm of 1, so that images with strong contrast do not outweigh the others.
func describe(image []float32) description {
	own, mirrored := featuresOf(image)
	d := description{symmetric: make([]float32, featureCount), antisymmetric: make([]float32, featureCount)}
	for _, part := range featureParts {
		values := own[part[0]:part[1]]
		norm := float32(math.Sqrt(float64(dot(values, values))))
		if norm == 0 {
			continue
		}
		for i := part[0]; i < part[1]; i++ {
			d.symmetric[i] = (own[i] + mirrored[i]) / (2 * norm)
			d.antisymmetric[i] = (own[i] - mirrored[i]) / (2 * norm)
		}
	}
	for channel := range slices.Chunk(image, side*side) {
		var sum float32
		for _, v := range channel {
			sum += v
		}
		d.symmetric = append(d.symmetric, sum/(side*side))
	}
	d.difference = difference(own, mirrored)
	return d
}

// A profile summarises the sampled images of one class. Call add for each image, and then finish once.
type profile struct {
	class                    int
	symmetric, antisymmetric moments
	differences              [][]float32 // one for each image
	directed                 []bool      // for each of featureParts, whether the class has a direction in it
}

func (p *profile) add(d description) {
	p.symmetric.add(d.symmetric)
	p.antisymmetric.add(d.antisymmetric)
	p.differences = append(p.differences, d.difference)
}

func (p *profile) finish() {
	for _, part := range featureParts {
		_, deviations := direction(p.differences, part[0], part[1])
		p.directed = append(p.directed, deviations >= minOwnDeviations)
	}
}

func (p *profile) hasDirection() bool { return slices.Contains(p.directed, true) }

// moments has the mean of some vectors, and for each element the sum of the squared deviations from the mean.
type moments struct {
	count         float64
	mean, squares []float64
}

// add includes a vector, by Welford's method.
func (m *moments) add(vector []float32) {
	if m.count == 0 {
		m.mean, m.squares = make([]float64, len(vector)), make([]float64, len(vector))
	}
	m.count++
	for i, v := range vector {
		deviation := float64(v) - m.mean[i]
		m.mean[i] += deviation / m.count
		m.squares[i] += float64(deviation * (float64(v) - m.mean[i]))
	}
}

// squaredDistance estimates the squared distance between the mean of a and sign times the mean of b. It divides
// each feature by its standard deviation within the classes, so that clutter counts little. It subtracts
// what the sampling error of the means adds on average, so equal means give about 0 for any number of images.
func squaredDistance(a, b moments, sign float64) (sum float64) {
	toVarianceA, toVarianceB := 1/(a.count-1), 1/(b.count-1)
	toErrorA, toErrorB := 1/a.count, 1/b.count
	for i, mean := range a.mean {
		varianceA, varianceB := float64(a.squares[i]*toVarianceA), float64(b.squares[i]*toVarianceB)
		samplingError := float64(varianceA*toErrorA) + float64(varianceB*toErrorB)
		gap := mean - float64(sign*b.mean[i])
		sum += (float64(gap*gap) - samplingError) / (varianceA + varianceB + minVariance)
	}
	return sum
}
