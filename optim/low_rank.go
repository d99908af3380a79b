package optim

import (
	"cmp"
	"math"
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/kernels"
	"convoy/kernels/lowrank"
)

// With job.Recipe.LowRank, the gradient of a wide layer arrives as a sketch, and
// package kernels/lowrank updates that layer. All other tensors keep the job's
// optimizer. A sketched matrix needs less state than AdamW or Muon would, so it
// keeps its momentum and its bases at the start of its own range in these slots.
// Checkpoints, snapshots and transfers therefore treat them as any other state.
const momentumSlot, basesSlot = 0, 1

const (
	// adamUpdateRMS is the typical root mean square of AdamW's steps at a
	// learning rate of 1 (Liu and others, "Muon is scalable for LLM training",
	// 2025).
	adamUpdateRMS = 0.2
	// sketchToAdamStepRatio is the norm of a sketched matrix's step, divided by
	// the norm of AdamW's step. With this ratio, AdamW's learning rates suit
	// sketches too. Muon's need no conversion. docs/reference/studies.md has the
	// experiments.
	sketchToAdamStepRatio = 3
	// weightsPerSketchTask is about the number of weights that one parallel task
	// moves. It does not change the results.
	weightsPerSketchTask = 1 << 19
)

// A sketchedMatrix is one layer whose gradient is a sketch, in the current step.
type sketchedMatrix struct {
	gradient.Sketch
	// hyperparameters are those of the tensor, and beta is the decay of its
	// momentum.
	hyperparameters kernels.Scalars
	beta            float32
	// hasMomentum says for each direction of the bases whether the weights move
	// along it.
	hasMomentum []bool
}

// A sketchedRowBlock is the rows [firstRow, endRow) of a sketched matrix, which
// one parallel task moves.
type sketchedRowBlock struct {
	matrix           *sketchedMatrix
	firstRow, endRow int
}

func shapeOfSketch(s gradient.Sketch) lowrank.Shape {
	return lowrank.Shape{Rows: s.Rows, Columns: s.Columns, Rank: s.Rank}
}

// sketchMomentum returns the decay of the momentum of sketched matrices: Muon's
// momentum, or Adam's first beta.
func sketchMomentum(o job.Optimizer) float32 {
	if o.Type == job.OptimizerMuon {
		return o.Momentum
	}
	beta1, _, _ := o.Moments()
	return beta1
}

// Bases returns the bases with which workers must compute the sketches of the
// next gradient, one slice for each of form.Sketches. The slices may share
// memory with the state, and must not be changed.
func (s *State) Bases(form *gradient.Form) [][]float32 {
	var all [][]float32
	for _, sketch := range form.Sketches {
		var stored []float32
		if len(s.Slots) > 0 { // there are none before the first step of a stage
			stored = s.paramsOrSlotRange(1+basesSlot, sketch.First, sketch.End())
		}
		all = append(all, shapeOfSketch(sketch).CurrentBases(stored))
	}
	return all
}

// SketchCost returns the multiply-adds with which an Optimizer applies the
// sketches of one gradient, and the scratch floats that each thread needs.
func SketchCost(form *gradient.Form) (macs int64, scratchFloats int) {
	for _, sketch := range form.Sketches {
		shape := shapeOfSketch(sketch)
		macs += shape.MACs()
		scratchFloats = max(scratchFloats, shape.ScratchFloats())
	}
	return macs, scratchFloats
}

// updateSketchedMatrices applies the current step to all sketched matrices.
// First each matrix advances its momentum and its bases on one thread. Then all
// threads move the weights.
func (o *Optimizer) updateSketchedMatrices() {
	matrices := o.sketchedMatrices
	slices.SortStableFunc(matrices, func(a, b sketchedMatrix) int { return cmp.Compare(b.Len(), a.Len()) })
	var blocks []sketchedRowBlock
	for i := range matrices {
		m := &matrices[i]
		m.hasMomentum = make([]bool, m.Rank)
		rows := max(m.Rank, weightsPerSketchTask/m.Columns)
		for first := 0; first < m.Rows; first += rows {
			blocks = append(blocks, sketchedRowBlock{m, first, min(first+rows, m.Rows)})
		}
	}
	o.runMatrixTasks(len(matrices), func(i int) { o.advanceSketchedMatrix(&matrices[i]) })
	o.runMatrixTasks(len(blocks), func(i int) { o.moveSketchedRows(blocks[i]) })
}

func (o *Optimizer) stateOfSketch(s gradient.Sketch) lowrank.State {
	return lowrank.State{
		Shape:    shapeOfSketch(s),
		Bases:    o.state.paramsOrSlotRange(1+basesSlot, s.First, s.End()),
		Momentum: o.state.paramsOrSlotRange(1+momentumSlot, s.First, s.End()),
	}
}

func (o *Optimizer) advanceSketchedMatrix(m *sketchedMatrix) {
	o.state.copyRangeToSnapshots(m.First, m.First+m.Len())
	first, end := o.grad.Window(m.First, m.End())
	o.stateOfSketch(m.Sketch).Advance(o.grad.Data[first:end], m.hyperparameters.Scale, m.beta, m.hasMomentum)
}

func (o *Optimizer) moveSketchedRows(b sketchedRowBlock) {
	m, s := b.matrix, o.state
	low, high := m.First+b.firstRow*m.Columns, m.First+b.endRow*m.Columns
	// Muon moves each row by its learning rate, and AdamW each weight by a part of it.
	norm := math.Sqrt(float64(m.Rows))
	if o.muon == nil {
		norm = sketchToAdamStepRatio * (adamUpdateRMS * math.Sqrt(float64(m.Rows)*float64(m.Columns)))
	}
	scalars := m.hyperparameters
	scalars.Scale = float32(norm / math.Sqrt(float64(m.Rank)))
	s.copyRangeToSnapshots(low, high)
	o.ema.initRangeIfNeeded(s, low, high)
	o.stateOfSketch(m.Sketch).Descend(s.Params[low:high], b.firstRow, scalars, m.hasMomentum)
	o.ema.updateRange(s, low, high)
}

// sumSquaresOfSketchedGradient sets gradSquareSumByLeaf to the sums of squares of
// a gradient that has sketches. Clipping uses the norm of the gradient as it was
// sent, because no process knows the full gradient.
func (o *Optimizer) sumSquaresOfSketchedGradient(g gradient.Vector) {
	o.gradSquareSumByLeaf = floats.Grown(o.gradSquareSumByLeaf, digest.Leaves(g.Sums))
	o.runTasksOverDigestLeaves(len(o.gradSquareSumByLeaf), 1, func(leaf int) {
		sum := 0.0
		for at, end := leaf*digest.LeafFloats, min((leaf+1)*digest.LeafFloats, g.Sums); at < end; {
			statistic := g.Statistic(at, end)
			sum += kernels.SumOfSquares(g.Data[at:statistic.First])
			at = statistic.End
		}
		o.gradSquareSumByLeaf[leaf] = sum
	})
}
