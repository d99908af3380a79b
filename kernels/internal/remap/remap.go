// Package remap copies pixels to other places, and sums their gradients back. It serves padding, cropping
// and the phases of dilated convolutions.
package remap

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/elementwise"
	"convoy/kernels/internal/tensor"
)

// A Run fills N successive positions of a copy, from To on. It reads the source's positions From,
// From+Step and so on.
type Run struct{ To, From, N int }

// An Axis says where the rows, or the columns, of some copies come from.
type Axis struct {
	Source, Size int // positions in the source, and in each copy
	Step         int
	Copies       [][]Run // ordered by To; a position without a run is zero
}

// Inside returns the run of a copy whose position 0 is the source's position first. It leaves out the
// positions outside of the source, so there may be no run.
func (a Axis) Inside(first int) []Run {
	low, high := max(a.Step-1-first, 0)/a.Step, min((a.Source-first+a.Step-1)/a.Step, a.Size)
	if low >= high {
		return nil
	}
	return []Run{{low, first + low*a.Step, high - low}}
}

// A Map makes a copy of an example for each pair of a copy of its rows and a copy of its columns. The
// copies follow each other in row-major order, like examples.
type Map struct {
	C             int
	Rows, Columns Axis
}

// Copies is the number of copies of an example.
func (m *Map) Copies() int { return len(m.Rows.Copies) * len(m.Columns.Copies) }

// Floats is the number of values in all copies of an example.
func (m *Map) Floats() int { return m.Copies() * m.Rows.Size * m.Columns.Size * m.C }

// Gather writes the copies of n examples.
func (m *Map) Gather(p *threads.Pool, n int, source, copies tensor.Maps) {
	j := job{Map: m, source: source, copies: copies, row: (*job).gather, rows: n * len(m.Rows.Copies) * m.Rows.Size}
	j.run(p)
}

// Scatter is the transpose of Gather: each pixel of the source becomes the sum of its copies, in
// row-major order from +0. With add, the sum is added to the pixel.
func (m *Map) Scatter(p *threads.Pool, n int, copies, source tensor.Maps, add bool) {
	j := job{Map: m, source: source, copies: copies, row: (*job).scatter, rows: n * m.Rows.Source}
	if add {
		p.Reserve(m.Columns.Source * m.C)
		j.row = (*job).scatterAdd
	}
	j.run(p)
}

// job is the job of both directions. A task is some rows of the result.
type job struct {
	*Map
	source, copies tensor.Maps
	row            func(j *job, th *threads.Thread, row int)
	rows, batch    int // of all examples, and of a task
}

var jobs = threads.NewLocal[job]()

func (j job) run(p *threads.Pool) {
	j.batch = max(1, threads.TaskFloats/(max(j.Columns.Source, j.Columns.Size)*j.C))
	shared := jobs.Of(p.Caller())
	*shared = j
	p.Run((j.rows+j.batch-1)/j.batch, shared)
	*shared = job{}
}

func (j *job) Do(th *threads.Thread, task int) {
	for row := task * j.batch; row < min((task+1)*j.batch, j.rows); row++ {
		j.row(j, th, row)
	}
}

// copyRow returns a row of the copy that pairs copy a of the rows with copy b of the columns.
func (j *job) copyRow(example, a, b, row int) tensor.Maps {
	return j.copies.From(((example*j.Copies()+a*len(j.Columns.Copies)+b)*j.Rows.Size + row) * j.Columns.Size)
}

// pixelsOf returns the pixels that a run reads in a row of the source.
func (j *job) pixelsOf(r Run, row tensor.Maps) tensor.Maps {
	return tensor.Maps{V: row.From(r.From).V, Pitch: row.Pitch * j.Columns.Step}
}

// sourceOf returns the source of a position in a copy, unless that position is zero.
func (a *Axis) sourceOf(index, position int) (int, bool) {
	for _, r := range a.Copies[index] {
		if position >= r.To && position < r.To+r.N {
			return r.From + (position-r.To)*a.Step, true
		}
	}
	return 0, false
}

// gather writes one row in each copy of the columns.
func (j *job) gather(th *threads.Thread, i int) {
	image, row := i/j.Rows.Size, i%j.Rows.Size
	example, a := image/len(j.Rows.Copies), image%len(j.Rows.Copies)
	sourceRow, inside := j.Rows.sourceOf(a, row)
	from := j.source.From((example*j.Rows.Source + sourceRow) * j.Columns.Source)
	for b, runs := range j.Columns.Copies {
		if !inside {
			runs = nil
		}
		to, done := j.copyRow(example, a, b, row), 0
		for _, r := range runs {
			to.Clear(done, r.To, j.C)
			elementwise.Copy(th, r.N, j.C, j.pixelsOf(r, from), to.From(r.To))
			done = r.To + r.N
		}
		to.Clear(done, j.Columns.Size, j.C)
	}
}

func (j *job) scatter(th *threads.Thread, i int) { j.sum(th, i, j.source.From(i*j.Columns.Source)) }

func (j *job) scatterAdd(th *threads.Thread, i int) {
	width := j.Columns.Source
	sums := tensor.Maps{V: th.Space(width * j.C), Pitch: j.C}
	j.sum(th, i, sums)
	elementwise.Add(th, width, j.C, sums, j.source.From(i*width))
}

// sum writes the sums for row i of the source.
func (j *job) sum(th *threads.Thread, i int, sums tensor.Maps) {
	example, row, step := i/j.Rows.Source, i%j.Rows.Source, j.Rows.Step
	sums.Clear(0, j.Columns.Source, j.C)
	for a, runs := range j.Rows.Copies {
		for _, r := range runs {
			if offset := row - r.From; offset >= 0 && offset < r.N*step && offset%step == 0 {
				j.addRow(th, example, a, r.To+offset/step, sums)
			}
		}
	}
}

// addRow adds one row of each copy of the columns to sums.
func (j *job) addRow(th *threads.Thread, example, a, row int, sums tensor.Maps) {
	for b, runs := range j.Columns.Copies {
		from := j.copyRow(example, a, b, row)
		for _, r := range runs {
			elementwise.Add(th, r.N, j.C, from.From(r.To), j.pixelsOf(r, sums))
		}
	}
}
