package nn

import (
	"slices"

	"convoy/internal/netplan"
)

func init() { netplan.Of = func(net any) *netplan.Plan { return net.(*Net).explain() } }

// explain describes the network's plans, and the rewrites that made them.
func (n *Net) explain() *netplan.Plan {
	inference, _ := n.planInference()
	p := &netplan.Plan{Training: n.plan(forTraining).explain(), Inference: inference.explain(), Rewrites: []netplan.Rewrite{}}
	all := slices.Concat(p.Training, p.Inference)
	for _, r := range n.rewrites {
		if slices.ContainsFunc(all, func(o netplan.Operator) bool { return slices.Contains(o.Rewrites, r.name) }) {
			p.Rewrites = append(p.Rewrites, netplan.Rewrite{Name: r.name, Effect: r.about, DecidesBits: r.decidesBits})
		}
	}
	return p
}

// explain lists the chain's operators, each followed by those inside it.
func (c *chain) explain() (list []netplan.Operator) {
	for _, l := range c.links {
		o := netplan.Operator{Depth: c.depth, Algorithms: []string{}, Rewrites: []string{}}
		o.Input = [3]int{l.in.C, l.in.H, l.in.W}
		o.Output = [3]int{l.out.C, l.out.H, l.out.W}
		for _, info := range l.layers {
			o.Layers, o.Types = append(o.Layers, info.Name), append(o.Types, info.Type)
			if info.Algorithm != "" && info.Algorithm != fused {
				o.Algorithms = append(o.Algorithms, info.Algorithm)
			}
		}
		for _, r := range l.rewrites {
			if !slices.Contains(o.Rewrites, r.name) {
				o.Rewrites = append(o.Rewrites, r.name)
			}
		}
		list = append(list, o)
		for _, inner := range l.inner {
			list = append(list, inner.explain()...)
		}
	}
	return list
}
