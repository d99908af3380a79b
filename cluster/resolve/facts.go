package resolve

import (
	"slices"

	"convoy/gradient"
	"convoy/internal/jobfacts"
	"convoy/internal/lists"
	"convoy/job"
	"convoy/nn"
	"convoy/optim"
)

// stepsPerUpdate is how many times as long as Muon's update a step should take.
const stepsPerUpdate = 10

// describe notes the facts about a network.
func describe(net *nn.Net, facts *jobfacts.Facts) {
	layout := net.Layout()
	facts.Layers = len(lists.Where(layout, func(t gradient.Tensor) bool { return t.Role == gradient.Weight }))
	facts.Parameters = net.NumParams()
	facts.Normalised = slices.ContainsFunc(layout, gradient.Tensor.OfBatches)
	update := matrixMACs(optim.RuleOf(job.Optimizer{Type: job.OptimizerMuon}), layout)
	facts.MinBatch = int((stepsPerUpdate - 1) * update / max(1, 3*float64(net.MACs())))
}

// matrixMACs returns the work of Muon's matrices in a step. Each of their multiply-adds takes about as long
// as three of a convolution, most of which Winograd's algorithm saves.
func matrixMACs(rule optim.Rule, layout []gradient.Tensor) float64 {
	macs, _ := optim.MatrixCost(rule, layout)
	return float64(3 * macs)
}
