package nn

import "slices"

// A Plan has a network's operators in order, each followed by those inside it.
type Plan struct {
	Training  []Operator `json:"training"`
	Inference []Operator `json:"inference"`
	Rewrites  []Rewrite  `json:"rewrites"` // that made them, in the order in which they are applied
}

// An Operator computes one layer, or several fused ones.
type Operator struct {
	Layers     []string `json:"layer_names"`
	Types      []string `json:"layer_types"`
	Depth      int      `json:"depth"`      // how many operators it lies inside
	Algorithms []string `json:"algorithms"` // of its convolutions and linear layers
	Rewrites   []string `json:"rewrite_names"`
	Input      [3]int   `json:"input"`
	Output     [3]int   `json:"output"`
}

// A Rewrite is a rule of the planner.
type Rewrite struct {
	Name        string `json:"name"`
	Effect      string `json:"effect"`
	DecidesBits bool   `json:"decides_bits"`
}

// Plan lists the fused operators that the network runs in training and
// in inference, and the graph rewrites that produced them. `model summary
// --plan` prints the result.
func (n *Net) Plan() *Plan {
	inference, _ := n.buildInferenceOps()
	p := &Plan{Training: n.buildOptimisedOps(forTraining).describeOps(), Inference: inference.describeOps(), Rewrites: []Rewrite{}}
	all := slices.Concat(p.Training, p.Inference)
	for _, r := range n.enabledGraphRewrites {
		if slices.ContainsFunc(all, func(o Operator) bool { return slices.Contains(o.Rewrites, r.name) }) {
			p.Rewrites = append(p.Rewrites, Rewrite{Name: r.name, Effect: r.description, DecidesBits: r.changesRounding})
		}
	}
	return p
}

// describeOps returns a description of each operator in the chain, for `model
// summary --plan`. Nested operators follow the operator that contains them.
func (c *opChain) describeOps() (list []Operator) {
	for _, node := range c.nodes {
		o := Operator{Depth: c.nestingDepth, Algorithms: []string{}, Rewrites: []string{}}
		o.Input = [3]int{node.inShape.C, node.inShape.H, node.inShape.W}
		o.Output = [3]int{node.outShape.C, node.outShape.H, node.outShape.W}
		for _, info := range node.layerSummaries {
			o.Layers, o.Types = append(o.Layers, info.Name), append(o.Types, info.Type)
			if info.Algorithm != "" && info.Algorithm != algorithmFused {
				o.Algorithms = append(o.Algorithms, info.Algorithm)
			}
		}
		for _, r := range node.appliedRewrites {
			if !slices.Contains(o.Rewrites, r.name) {
				o.Rewrites = append(o.Rewrites, r.name)
			}
		}
		list = append(list, o)
		for _, inner := range node.innerChains {
			list = append(list, inner.describeOps()...)
		}
	}
	return list
}
