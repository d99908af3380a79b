package optim

import (
	"cmp"
	"slices"

	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/kernels"
	"convoy/kernels/muon"
)

// A muonRowBlock is a range of rows of a weight matrix that the Muon optimizer
// orthogonalises together. Each step updates these blocks before all other
// parameters, each block on one thread. The division into blocks depends only
// on the job's configuration, so the number of threads does not change the
// result.
type muonRowBlock struct {
	muon.Shape
	// firstParam and endParam give the matrix rows of the Muon block as the
	// range [firstParam, endParam) of the parameter vector.
	firstParam, endParam int
	hyperparameters      kernels.Scalars
}

// addMuonBlocks splits the weight matrix t into row blocks for the Muon
// optimizer, and appends them to o.muonRowBlocks. low is the matrix's offset in
// the parameter vector.
func (o *Optimizer) addMuonBlocks(t gradient.Tensor, low int, scalars kernels.Scalars) {
	o.muon.splitIntoRowBlocks(flattenedMatrixShape(t), func(row int, s muon.Shape) {
		o.muonRowBlocks = append(o.muonRowBlocks, muonRowBlock{s, low + row*s.Columns, low + (row+s.Rows)*s.Columns, scalars})
	})
}

// sortMuonBlocksLargestFirst orders Muon's matrix row blocks by decreasing
// size, so that the threads that update them finish at about the same time.
func (o *Optimizer) sortMuonBlocksLargestFirst() {
	slices.SortStableFunc(o.muonRowBlocks, func(a, b muonRowBlock) int { return cmp.Compare(b.endParam-b.firstParam, a.endParam-a.firstParam) })
}

// runMatrixTasks calls task(0) … task(count−1), each of which updates a block of
// a weight matrix. It always uses the thread pool, if there is one, because a
// single block is enough work for a thread.
func (o *Optimizer) runMatrixTasks(count int, task func(int)) {
	o.runTasksOverDigestLeaves(count*minDigestLeavesToParallelise, minDigestLeavesToParallelise, task)
}

// updateMuonBlock applies the Muon step to matrix row block i, unless
// Optimizer.Ahead has already updated that block.
func (o *Optimizer) updateMuonBlock(i int) {
	if o.speculativeUpdate.isTaskDone(i) {
		return
	}
	b, s := &o.muonRowBlocks[i], o.state
	s.copyRangeToSnapshots(b.firstParam, b.endParam)
	var grad []float32
	switch _, layer := o.factoredGradientLayers.nextFactoredOrDenseSegment(b.firstParam, b.endParam); {
	case layer == nil:
		first, last := o.grad.Window(b.firstParam, b.endParam)
		grad = o.grad.Data[first:last]
	case o.expandedGradientCache.sourceGradFactorsAddr != nil:
		grad = o.expandedGradientCache.gradientRange(b.firstParam, b.endParam)
	default:
		v := gradientScratchPool.Get().(*[]float32)
		defer gradientScratchPool.Put(v)
		*v = floats.Grown(*v, b.endParam-b.firstParam)
		grad = *v
		layer.Write(grad, b.firstParam-layer.firstParam)
	}
	o.ema.initRangeIfNeeded(s, b.firstParam, b.endParam)
	o.muon.orthogonalisationSettings.Update(b.Shape, b.hyperparameters, s.paramsOrSlotRange(0, b.firstParam, b.endParam), s.paramsOrSlotRange(1, b.firstParam, b.endParam), grad)
	o.ema.updateRange(s, b.firstParam, b.endParam)
}
