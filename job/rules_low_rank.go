package job

// This file has the rule that gives a job with low-rank gradients an optimizer that supports them.

// needsLowRankOptimizer reports whether a job with low-rank gradients would get SGD only by default. A job with
// pretrained weights or a converted module gets AdamW from later rules.
func needsLowRankOptimizer(f *draft) bool {
	startsFromWeights := f.module() != nil || f.Weights.From != "" && !f.Weights.Partial
	if f.LowRank == 0 || startsFromWeights || f.awaitsChoice() {
		return false
	}
	return f.wasParsed() && hasData(f) && f.Optimizer.Type == "" && f.Optimizer.Dampening == 0 // only SGD has a dampening
}

// chooseLowRankOptimizer chooses Muon, whose default rates suit every network that trains from scratch.
func (f *draft) chooseLowRankOptimizer() {
	choose(f, OriginModel, "optimizer.type", &f.Optimizer.Type, OptimizerMuon)
}
