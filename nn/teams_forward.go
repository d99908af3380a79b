package nn

// A subBatchWorkload divides a forward-only pass into sub-batches of nearly
// equal size, which thread teams compute independently.
type subBatchWorkload struct {
	firstExample, numExamples, numSubBatches int
	computeSubBatch                          func(team *Pass, low, high int)
}

func (w *subBatchWorkload) computeWorkItem(team *Pass, i int) {
	w.computeSubBatch(team, w.firstExample+i*w.numExamples/w.numSubBatches, w.firstExample+(i+1)*w.numExamples/w.numSubBatches)
}

// planSubBatches returns how many thread teams compute a forward-only pass over
// numExamples examples, and how many examples each team takes at a time.
func (p *Pass) planSubBatches(numExamples int) (numTeams, subBatchSize int) {
	maxTeams, subBatchSize := p.net.forwardThreadTeamLimits(p.pool.Threads(), p.evalSubBatchSize)
	if p.pool.Threads() == 1 {
		return 1, subBatchSize
	}
	if maxTeams = min(maxTeams, numExamples/((subBatchSize+1)/2)); maxTeams <= 1 || p.memoryLimited {
		return 1, p.evalSubBatchSize
	}
	// Prefer a number of teams that divides the number of threads, because
	// teams of equal size finish at the same time.
	for numTeams = maxTeams; 2*numTeams > maxTeams; numTeams-- {
		if p.pool.Threads()%numTeams == 0 {
			return numTeams, subBatchSize
		}
	}
	return maxTeams, subBatchSize
}

// forEachSubBatch divides numExamples examples into sub-batches, and calls
// compute for each range [low, high) on one of several parallel thread teams.
// compute may run the nodes [firstNode, endNode), whose weights p must already
// have packed. If p has an accelerator, the team is that accelerator's Pass.
func (p *Pass) forEachSubBatch(numExamples, firstNode, endNode int, compute func(team *Pass, low, high int)) {
	first := 0
	if p.accelerator != nil {
		if first = p.accelerator.forEachSubBatch(p, numExamples, firstNode, endNode, compute); first == numExamples {
			return
		}
		p.packDeferredWeights(firstNode, endNode)
	}
	numExamples -= first
	teams, size := p.planSubBatches(numExamples)
	rounds := (numExamples + teams*size - 1) / (teams * size)
	p.forwardSubBatchWorkload = subBatchWorkload{first, numExamples, min(numExamples, rounds*teams), compute}
	defer func() { p.forwardSubBatchWorkload.computeSubBatch = nil }()
	p.runOnThreadTeams(teams, p.forwardSubBatchWorkload.numSubBatches, firstNode, endNode, &p.forwardSubBatchWorkload)
}
