package kernels

import (
	"fmt"
	"os"
	"strings"
)

// An isa implements the micro-kernels and other inner loops for one instruction
// set. All isas give bit-identical results. They differ in speed and in the
// block sizes that suit them.
type isa struct {
	name string
	// rows and cols are the size of the largest tile. cols, a multiple of 16, is also
	// the width of a panel of weights.
	rows, cols int
	// The micro-kernels of each form of a tile.
	tileRows, tileLongRows, tileColumns, tileChannels, tileHalves micros
	vectors
	sparseVectors
	// sparsePercent is the highest percentage of non-zero inputs at which zeros are skipped, or 0 if
	// they never are. A sparse product loads each value of B that it uses, so it takes longer than a
	// dense one.
	sparsePercent int
	peak          peakLoops
	moments       func(s *stripSums)
	// wholeRow is up to how many floats of a step depthwise tasks take all channels. It is 0 unless
	// their loops advance a lineFetch, which needs whole rows.
	wholeRow int
	// wider are the same implementation with tiles of more columns and fewer rows.
	wider []*isa
}

// shaped returns the variant of i whose tiles compute rows × columns sums fastest. A core
// multiplies two vectors in a cycle, but may load only one of 512 bits, and an FMA has a
// latency of four cycles.
func (i *isa) shaped(rows, columns int) *isa {
	cost := func(v *isa) (quarters int) {
		tiles := newPartition(rows, v.rows).parts
		for c := 0; c < columns; c += v.cols {
			n := panelWidth(columns-c, v.cols) / 16
			loads := rows + n*tiles
			quarters += max(2*rows*n, 4*loads, 16*tiles) + loads
		}
		return quarters
	}
	best := i
	for _, v := range i.wider {
		if cost(v) < cost(best) {
			best = v
		}
	}
	return best
}

// manyRows is a number of rows that fills tiles of every shape.
const manyRows = 126

// maxRows is the number of rows of the largest tile of any isa.
const maxRows = 14

// generic is the reference implementation. It gives the same bits as the
// others, slowly.
var generic = newGeneric()

func newGeneric() *isa {
	g := &isa{name: "generic", rows: 6, cols: 32, vectors: genericVectors, peak: genericPeak, moments: (*stripSums).compute}
	for nv := 1; nv < len(g.tileRows); nv++ {
		for rows := 1; rows <= maxRows; rows++ {
			g.tileRows[nv][rows] = func(t *tile) { genericTile(t, rows, 16*nv, t.aRow, 4, 0) }
			g.tileHalves[nv][rows] = func(t *tile) { genericTile(t, rows, 16*nv-8, t.aRow, 4, 0) }
			g.tileColumns[nv][rows] = func(t *tile) { genericTile(t, rows, 16*nv, 4, t.aStep, 0) }
			g.tileChannels[nv][rows] = func(t *tile) { genericTile(t, rows, 16*nv, t.aRow, t.aStep, 4) }
		}
	}
	g.tileLongRows = g.tileRows
	return g
}

// implementations lists those that this machine can run, the fastest first. The
// last is generic.
var implementations = append(machineImplementations(), generic)

// Variable is the environment variable that selects an implementation by name.
const Variable = "CONVOY_KERNELS"

// active is the implementation in use. Tests change it.
var active, _ = choose(os.Getenv(Variable))

// CheckVariable returns an error if Variable names no implementation that this machine has. The
// kernels then use the fastest one.
func CheckVariable() error {
	_, err := choose(os.Getenv(Variable))
	return err
}

// choose returns the fastest implementation unless name is that of another one.
func choose(name string) (*isa, error) {
	if name == "" {
		return implementations[0], nil
	}
	var names []string
	for _, i := range implementations {
		if i.name == name {
			return i, nil
		}
		names = append(names, i.name)
	}
	return implementations[0], fmt.Errorf("%s=%q: this machine has the kernels %s: name one of them, or unset the variable for the fastest", Variable, name, strings.Join(names, ", "))
}

// Implementation returns the name of the implementation in use: avx512, avx2,
// neon or generic.
func Implementation() string { return active.name }
