package nn

import (
	"slices"

	"convoy/internal/netplan"
)

func init() { netplan.Of = func(net any) *netplan.Plan { return net.(*Net).describePlans() } }

// describePlans lists the fused operators that the network runs in training and
// in inference, and the graph rewrites that produced them. `model summary
// --plan` prints the result.
func (n *Net) describePlans() *netplan.Plan {
	inference, _ := n.buildInferenceOps()
	p := &netplan.Plan{Training: n.buildOptimisedOps(forTraining).describeOps(), Inference: inference.describeOps(), Rewrites: []netplan.Rewrite{}}
	all := slices.Concat(p.Training, p.Inference)
	for _, r := range n.enabledGraphRewrites {
		if slices.ContainsFunc(all, func(o netplan.Operator) bool { return slices.Contains(o.Rewrites, r.name) }) {
			p.Rewrites = append(p.Rewrites, netplan.Rewrite{Name: r.name, Effect: r.description, DecidesBits: r.changesRounding})
		}
	}
	return p
}

// describeOps returns a description of each operator in the chain, for `model
// summary --plan`. Nested operators follow the operator that contains them.
func (c *opChain) describeOps() (list []netplan.Operator) {
	for _, node := range c.nodes {
		o := netplan.Operator{Depth: c.nestingDepth, Algorithms: []string{}, Rewrites: []string{}}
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
