package protocol

import (
	"cmp"
	"maps"
	"slices"

	"convoy/digest"
	"convoy/internal/numeric/tree"
)

// want keeps a worker's own result of n, even if another worker's arrives first.
func (c *collection) want(worker string, n tree.Node) { c.wanted[part{worker, n}] = true }

// votes groups the workers that have sent n by their results. Workers are in order, and so
// are groups by their first worker. If one has sent no answers, only the sums are compared.
func (c *collection) votes(n tree.Node) (groups [][]string) {
	found := map[string]*node{}
	if first := c.nodes[n]; first != nil {
		found[first.worker] = first
	}
	for p, copied := range c.copies {
		if p.node == n {
			found[p.worker] = copied
		}
	}
	content := (*node).digest
	if c.answerRow > 0 && !c.rules.allAnswer && slices.ContainsFunc(slices.Collect(maps.Values(found)), lacksAnswers) {
		content = func(n *node) digest.Gradient { return digest.OfGradient(nil, n.sums) }
	}
	for id := range sorted(found) {
		i := slices.IndexFunc(groups, func(g []string) bool { return content(found[g[0]]) == content(found[id]) })
		if i < 0 {
			groups = append(groups, []string{id})
		} else {
			groups[i] = append(groups[i], id)
		}
	}
	return groups
}

// choose makes a worker's result of n the one that counts.
func (c *collection) choose(worker string, n tree.Node) {
	if right := c.of(worker, n); right != nil {
		c.nodes[n] = right
		delete(c.copies, part{worker, n})
	}
}

// drop forgets all results of a worker.
func (c *collection) drop(worker string) {
	maps.DeleteFunc(c.nodes, func(_ tree.Node, n *node) bool { return n.worker == worker })
	maps.DeleteFunc(c.copies, func(p part, _ *node) bool { return p.worker == worker })
	maps.DeleteFunc(c.parts, func(p part, _ *incoming) bool { return p.worker == worker })
	maps.DeleteFunc(c.wanted, func(p part, _ bool) bool { return p.worker == worker })
	for _, p := range slices.SortedFunc(maps.Keys(c.copies), byWorker) { // another result takes the place of one that counted
		if c.nodes[p.node] == nil {
			c.choose(p.worker, p.node)
		}
	}
}

func byWorker(a, b part) int {
	return cmp.Or(cmp.Compare(a.worker, b.worker), cmp.Compare(a.node.Low, b.node.Low), cmp.Compare(a.node.High, b.node.High))
}

// without returns the root as it is without a worker's results, except those that another
// worker agrees with. The sum includes the node in. It is nil if no other worker has computed
// one of the nodes.
func (c *collection) without(worker string, in tree.Node, agreed func(tree.Node) bool) (root *node) {
	others := slices.SortedFunc(maps.Keys(c.copies), byWorker)
	pick := func(n tree.Node) *node {
		if n != in && n.Low <= in.Low && in.High <= n.High {
			return nil
		}
		if first := c.nodes[n]; first != nil && (first.worker != worker || agreed(n)) {
			return first
		}
		for _, p := range others {
			if p.node == n && p.worker != worker {
				return c.copies[p]
			}
		}
		return nil
	}
	if !c.madeOf(c.root(), func(n tree.Node) bool { return pick(n) != nil }) {
		return nil
	}
	var shares []share
	return c.sum(c.root(), pick, &shares)
}
