package grouped

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/split"
	"convoy/kernels/internal/strips"
	"convoy/kernels/internal/tensor"
)

// A mapsJob computes forward or backward-data: successive rows of one slab per task.
type mapsJob struct {
	passes []*pass
	x      strips.Input
	e      tensor.Epilogue
	y      strips.Sink

	runs         split.Partition // divides the output rows of all examples among tasks
	block, space int             // the rows of a block, and the scratch floats of a task
}

func (j *mapsJob) run(p *threads.Pool, n int) {
	if widest := j.passes[0]; n > 0 {
		rows := n * widest.rows.out
		j.block, j.runs = min(widest.blockRows(), rows), split.Partition{N: rows, Parts: 1}
		if p.Threads() > 1 {
			j.runs.Parts = p.Parts(len(j.passes), min(rows, max(p.Threads(), rows/j.block)))
		}
		j.space = bufferFloats(widest) + widest.taskFloats(j.block)
		reserve(p, j.space, j.block*widest.columns.out)
		p.Run(len(j.y.Samples)*len(j.passes), (*samplesJob)(j))
		j.y.Begin()
		p.Run(j.runs.Parts*len(j.passes), j)
	}
	*j = mapsJob{}
}

func (j *mapsJob) Do(th *threads.Thread, task int) {
	l := begin(th, j.space, j.passes[0])
	defer l.release()
	s := j.passes[task/j.runs.Parts].newTask(l, j.block, &j.x, j.e, j.y.Maps)
	first, rows := j.runs.Part(task % j.runs.Parts)
	for low, end := first, first+rows; low < end; low += j.block {
		high := min(low+j.block, end)
		iterations := s.iterations(high - low)
		l.ahead.Fetch(&l.tile.Tile, 0, j.x.Maps, j.x.Second, s.following(high, min(high+j.block, end)), iterations)
		l.ahead.Fetch(&l.tile.Tile, 1, j.y.Maps, j.y.Read, s.outputStrip(low, high), iterations)
		s.compute(l, low, high, j.y.Listener)
	}
}

// A samplesJob computes one slab of the row of a sample of the sink per task.
type samplesJob mapsJob

func (j *samplesJob) Do(th *threads.Thread, task int) {
	p, i := j.passes[task%len(j.passes)], task/len(j.passes)
	row := j.y.Samples[i] / p.columns.out
	if i > 0 && j.y.Samples[i-1]/p.columns.out == row {
		return
	}
	l := begin(th, j.space, j.passes[0])
	defer l.release()
	s := p.newTask(l, 1, &j.x, j.e, j.y.Maps)
	s.compute(l, row, row+1, nil)
}
