package split

import (
	"convoy/internal/numeric/threads"
	"convoy/kernels/internal/tensor"
)

// Waves lets threads take different pieces of a sum over pixels. A piece is a chain of its own from +0,
// so it can be stored, and added to the others later in the fixed order. That happens in waves of
// pieces, whose sums stay in the caches.
type Waves struct {
	job           PieceJob
	pieces        []Summand // of the current wave
	runs          Partition // divides them among tasks
	blocks, block int       // the number of blocks of sums, and the floats of one
	sums          []float32 // [piece][block]
	stack         []float32 // [depth][block]
	slices        Partition // divides all blocks among the tasks that add, in vector groups
}

// A PieceJob computes one block of the sums for successive pieces. Those of piece i go to sums.From(i).
type PieceJob interface {
	SumPieces(th *threads.Thread, block int, pieces []Summand, sums tensor.Maps)
}

// waveFloats is about how many sums a wave has for each thread.
const waveFloats = 128 << 10

// Sum returns the sums over the pieces of cuts, in the pool's shared memory. They are some blocks of
// block floats, a multiple of tensor.VectorGroup.
func (w *Waves) Sum(p *threads.Pool, pieces []Summand, cuts []int, blocks, block int, job PieceJob) []float32 {
	size := blocks * block
	waves := Even(Even(len(pieces), p.Threads()).Parts, max(waveFloats/size, 1))
	stack, groups := StackDepth(cuts)*size, size/tensor.VectorGroup
	memory := p.Shared(stack + min(waves.Longest()*p.Threads(), len(pieces))*size)
	*w = Waves{job: job, blocks: blocks, block: block, stack: memory[:stack], sums: memory[stack:]}
	w.slices = Partition{N: groups, Parts: min(max(2*p.Threads(), groups/256), (groups+3)/4)}
	for i := range waves.Parts {
		w.pieces = pieces[waves.From(i)*p.Threads() : min(waves.From(i+1)*p.Threads(), len(pieces))]
		w.runs = Partition{N: len(w.pieces), Parts: min(len(w.pieces), 4*p.Threads())}
		p.Run(w.runs.Parts*blocks, (*piecesJob)(w))
		p.Run(w.slices.Parts, (*addJob)(w))
	}
	*w = Waves{}
	return memory[:size]
}

// A piecesJob computes a block for successive pieces per task.
type piecesJob Waves

func (w *piecesJob) Do(th *threads.Thread, task int) {
	first, n := w.runs.Part(task / w.blocks)
	block, sums := task%w.blocks, tensor.Maps{V: w.sums, Pitch: w.blocks * w.block}
	w.job.SumPieces(th, block, w.pieces[first:][:n], sums.From(first).Window(block*w.block))
}

// An addJob adds a slice of the sums of all pieces per task.
type addJob Waves

func (w *addJob) Do(th *threads.Thread, task int) {
	first, n := w.slices.Part(task)
	slice := func(v []float32, i int) []float32 {
		return v[i*w.blocks*w.block+first*tensor.VectorGroup:][:n*tensor.VectorGroup]
	}
	for i := range w.pieces {
		w.pieces[i].Push(th, slice(w.sums, i), func(depth int) []float32 { return slice(w.stack, depth) })
	}
}
