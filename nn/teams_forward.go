package nn

// A subBatchWorkload is a forward pass over examples that do not depend on each other.
type subBatchWorkload struct {
	numExamples, numSubBatches int
	computeSubBatch            func(team *Pass, low, high int)
}

func (w *subBatchWorkload) computeItem(team *Pass, i int) {
	w.computeSubBatch(team, i*w.numExamples/w.numSubBatches, (i+1)*w.numExamples/w.numSubBatches)
}

// planSubBatches returns how many teams compute a forward pass over n examples, and how many of those each
// takes at a time.
func (p *Pass) planSubBatches(n int) (teams, size int) {
	maxTeams, size := p.net.forwardTeamLimits(p.pool.Threads(), p.evalSubBatchSize)
	if p.pool.Threads() == 1 {
		return 1, size
	}
	if maxTeams = min(maxTeams, n/((size+1)/2)); maxTeams <= 1 || p.memoryLimited {
		return 1, p.evalSubBatchSize
	}
	for teams = maxTeams; 2*teams > maxTeams; teams-- { // equal teams finish together
		if p.pool.Threads()%teams == 0 {
			return teams, size
		}
	}
	return maxTeams, size
}

// forEachSubBatch calls compute for pieces of n examples, several at a time. They use links [first, end), which
// p has packed.
func (p *Pass) forEachSubBatch(n, first, end int, compute func(team *Pass, low, high int)) {
	teams, size := p.planSubBatches(n)
	rounds := (n + teams*size - 1) / (teams * size)
	p.forwardWork = subBatchWorkload{n, min(n, rounds*teams), compute}
	defer func() { p.forwardWork.computeSubBatch = nil }()
	p.runInTeams(teams, p.forwardWork.numSubBatches, first, end, &p.forwardWork)
}
