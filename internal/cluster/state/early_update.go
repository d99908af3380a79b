package state

// RunOptimizerOnArrivedChunks runs the optimizer on some parameters whose part of the current
// step's gradient has already arrived, and reports whether it could update
// more. Apply then updates only the remaining parameters. The leader's ledger
// row has not yet confirmed the gradient, so the early update is undone if the
// state is read or another gradient is applied.
func (ts *TrainState) RunOptimizerOnArrivedChunks() (more bool) {
	// There is no early update between two training stages, because the
	// creation of the next stage's optimizer slots could not be undone.
	if !ts.HasReducedChunks() || ts.job.Recipe.BetweenStages(ts.step) {
		return false
	}
	p := ts.incomingByStep[ts.step].allReduceChunks
	if p.buffer != ts.earlyOptimizerUpdateGradient {
		ts.undoEarlyUpdate()
		ts.earlyOptimizerUpdateGradient = p.buffer
	}
	at := ts.job.optimizerInputsForStep(ts.step, ts.job.Recipe.LearningRate(ts.step), 1)
	return ts.optimizer.Ahead(ts.state, ts.gradientVector(p.buffer.Floats), at, p.hasRange)
}

// MultiplyArrivedGradientFactors computes the weight gradients of large fully connected
// layers from their factors (inputs and output gradients) while the rest of the
// gradient is still arriving. It acts only in jobs with gradient clipping,
// where an early update leaves the parameters unchanged.
func (ts *TrainState) MultiplyArrivedGradientFactors() {
	for ts.job.UpdateRule.MaxNorm() != 0 && ts.RunOptimizerOnArrivedChunks() {
	}
}

func (ts *TrainState) undoEarlyUpdate() {
	ts.optimizer.Undo()
	ts.earlyOptimizerUpdateGradient = nil
}
