package web

import (
	"cmp"
	"maps"
	"math"
	"slices"
	"strconv"

	"convoy/internal/evaluate/scoring"
	"convoy/internal/lists"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

const (
	maxMatrix  = 20 // classes; more do not fit beside their names
	nameWidth  = 20 // characters
	fewClasses = 4  // get large cells
	denseAbove = 10 // classes
	shades     = 5  // assets/mistakes.css has a class for each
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

// widths are those for which assets/mistakes.css has a class, because the page's policy allows no style attribute.
var widths = []int{20, 24, 28, 33, 39, 46, 54, 64, 75, 90}

// Many and Dense say how small the cells are.
func (m *matrix) Many() bool  { return len(m.Rows) > fewClasses }
func (m *matrix) Dense() bool { return len(m.Rows) > denseAbove }

// Width returns about how many em the table needs. The style sheet derives a font size from it, with which all
// columns fit.
func (m *matrix) Width() int {
	const perCharacter, aroundName, aroundCount = 0.64, 1, 0.4 // em
	minCell := 5.0
	if m.Dense() {
		minCell = 2
	} else if m.Many() {
		minCell = 2.4
	}
	name, columns := 0, make([]int, len(m.Rows[0].Cells)) // characters
	for _, row := range m.Rows {
		name = max(name, layout.Width(row.Short))
		for i, c := range row.Cells {
			columns[i] = max(columns[i], len(strconv.Itoa(c.Examples)))
		}
	}
	em := float64(perCharacter*float64(name)) + aroundName
	for _, digits := range columns {
		em += max(minCell, float64(perCharacter*float64(digits))+aroundCount)
	}
	return cmp.Or(lists.Find(widths, func(w int) bool { return float64(w) >= em }), slices.Max(widths))
}

// LongNames reports whether the names of the columns must be turned to fit. Short ones, such as digits, stay upright.
func (m *matrix) LongNames() bool {
	const shortName = 2
	isLong := func(r matrixRow) bool { return layout.Width(r.Short) > shortName }
	return m.Many() && slices.ContainsFunc(m.Rows, isLong)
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
