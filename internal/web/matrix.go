package web

import (
	"maps"
	"math"
	"slices"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

const (
	maxMatrix = 20 // classes; more do not fit beside their names
	nameWidth = 20 // characters
	shades    = 5  // assets/mistakes.css has a class for each
)

// A matrix is a confusion matrix, or the part of one with the most frequent confusions.
type matrix struct {
	Rows []matrixRow // and columns
	Part bool        // a further column sums up the other classes
}

type matrixRow struct {
	Name, Short string
	Cells       []cell
}

type cell struct {
	Examples  int
	Share     float64 // of the row
	Right     bool
	Predicted string
}

// Shade goes from 0 for an empty cell to shades. A good network's off-diagonal fractions are small,
// so their shade follows the square root.
func (c cell) Shade() int {
	if c.Right {
		return int(math.Ceil(shades * c.Share))
	}
	return int(math.Ceil(shades * math.Sqrt(c.Share)))
}

// matrixOf returns nil if there are too many classes to show all, and none is confused.
func matrixOf(counts scoring.Confusion, names []string) *matrix {
	classes := shownClasses(counts)
	if len(classes) == 0 {
		return nil
	}
	m := &matrix{Part: len(classes) < len(counts)}
	short := lists.Map(classes, func(class int) string { return printable.Text(names[class]) })
	short = layout.Abridged(short, nameWidth)
	for i, class := range classes {
		row, all := matrixRow{Name: names[class], Short: short[i]}, 0
		for _, n := range counts[class] {
			all += n
		}
		others := all
		add := func(n int, right bool, predicted string) {
			row.Cells = append(row.Cells, cell{n, float64(n) / float64(max(1, all)), right, predicted})
		}
		for _, predicted := range classes {
			add(counts[class][predicted], predicted == class, names[predicted])
			others -= counts[class][predicted]
		}
		if m.Part {
			add(others, false, "another class")
		}
		m.Rows = append(m.Rows, row)
	}
	return m
}

// shownClasses returns all classes if they fit, and else those of the most frequent confusions.
func shownClasses(counts scoring.Confusion) []int {
	shown := map[int]bool{}
	if len(counts) <= maxMatrix {
		for class := range counts {
			shown[class] = true
		}
	}
	for _, pair := range counts.Frequent(maxMatrix * maxMatrix) {
		more := maps.Clone(shown)
		more[pair.Class], more[pair.Predicted] = true, true
		if len(more) > maxMatrix {
			break
		}
		shown = more
	}
	return slices.Sorted(maps.Keys(shown))
}
