//go:build long

package resolutions

import (
	"fmt"
	"slices"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/target"
	"convoy/job"
)

// drawManifest makes up the manifest of a set that has the task of the combination's set, and any size.
func (c *combination) drawManifest() data.Manifest {
	s := c.set
	m := data.Manifest{
		Name: s.name, Target: s.target, ClassNames: slices.Clone(s.classes), Channels: s.channels,
		Train: oneOf(c.dice, 5, 40, 257, 390, 1000, 3201, 9000, 50_000, 60_000, 200_000, 1_281_167), Test: 100, Val: oneOf(c.dice, 0, 0, 100),
	}
	size := oneOf(c.dice, [2]int{28, 28}, [2]int{32, 32}, [2]int{64, 64}, [2]int{70, 70}, [2]int{96, 160})
	m.Height, m.Width = size[0], size[1]
	if s.hasPhotos() {
		m.Photos = job.Reduction{Side: 2 * m.Height}
	}
	if s.idx && !slices.ContainsFunc(c.subject, hasKey("model.layers")) {
		for class := range oneOf(c.dice, 0, 90, 990) {
			m.ClassNames = append(m.ClassNames, fmt.Sprint("class", class))
		}
	}
	m.Classes = len(m.ClassNames)
	pixels := uint64(m.Train) * uint64(m.Height*m.Width)
	m.PixelSums = slices.Repeat([]core.PixelSums{{Sum: 100 * pixels, Squares: 12_500 * pixels}}, m.Channels)
	switch {
	case s.hasNumbers():
		m.Scales = slices.Repeat([]target.Scale{{Mean: 40, Std: 20}}, m.Classes)
	case !s.hasClasses():
		m.LabelSets = [][]int32{{0}, {0, 1}, {2}}
	}
	c.describe("manifest: %d training and %d validation images of %d×%d×%d, photos %t, %d outputs, target %q",
		m.Train, m.Val, m.Channels, m.Height, m.Width, s.hasPhotos(), m.Classes, m.Target)
	return m
}
