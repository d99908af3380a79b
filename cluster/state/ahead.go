package state

// UpdateEarly updates some parameters whose part of the gradient of step t has arrived, and
// reports whether it could update more. Apply then does only the rest. No row has confirmed
// these parts, so the update is undone if the state is read or another vector is applied.
func (k *TrainState) UpdateEarly() (more bool) {
	if !k.HasParts() || k.job.Recipe.BetweenStages(k.step) { // its slots could not be undone
		return false
	}
	p := k.incoming[k.step].parts
	if p.buffer != k.ahead {
		k.undo()
		k.ahead = p.buffer
	}
	at := k.job.update(k.step, k.job.Recipe.LearningRate(k.step), 1)
	return k.optimizer.Ahead(k.state, k.vector(p.buffer.Floats), at, p.has)
}

// MultiplyFactorsEarly does as much of UpdateEarly as is possible without changing the state: it multiplies
// the factors of a gradient that will be clipped.
func (k *TrainState) MultiplyFactorsEarly() {
	for k.job.Rule.MaxNorm() != 0 && k.UpdateEarly() {
	}
}

func (k *TrainState) undo() {
	k.optimizer.Undo()
	k.ahead = nil
}
