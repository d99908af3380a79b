package protocol

import (
	"cmp"
	"maps"
	"slices"

	"convoy/internal/numeric/tree"
)

// markRedundantCopyWanted makes the leader keep a worker's result for block n even if
// another worker's result arrives first, so that the two can be compared.
func (c *stepResults) markRedundantCopyWanted(worker string, n tree.Node) {
	c.wantedRedundantCopies[resultKey{worker, n}] = true
}

// groupWorkersByResult groups the workers that have sent a result for block n,
// so that the workers in one group have sent identical results. Workers are
// sorted by ID, and groups by their first worker.
func (c *stepResults) groupWorkersByResult(n tree.Node) (groups [][]string) {
	found := map[string]*blockResult{}
	if first := c.accepted[n]; first != nil {
		found[first.worker] = first
	}
	for p, copied := range c.redundantCopies {
		if p.block == n {
			found[p.worker] = copied
		}
	}
	for id := range sortedKeys(found) {
		i := slices.IndexFunc(groups, func(g []string) bool { return found[g[0]].digest() == found[id].digest() })
		if i < 0 {
			groups = append(groups, []string{id})
		} else {
			groups[i] = append(groups[i], id)
		}
	}
	return groups
}

// acceptResultOf makes a worker's result for block n the one that enters the
// step's sum.
func (c *stepResults) acceptResultOf(worker string, n tree.Node) {
	if right := c.resultOf(worker, n); right != nil {
		c.accepted[n] = right
		delete(c.redundantCopies, resultKey{worker, n})
	}
}

// dropResultsOf discards all results that a worker has sent for this step.
func (c *stepResults) dropResultsOf(worker string) {
	maps.DeleteFunc(c.accepted, func(_ tree.Node, n *blockResult) bool { return n.worker == worker })
	maps.DeleteFunc(c.redundantCopies, func(p resultKey, _ *blockResult) bool { return p.worker == worker })
	maps.DeleteFunc(c.partlyReceived, func(p resultKey, _ *incomingResult) bool { return p.worker == worker })
	maps.DeleteFunc(c.wantedRedundantCopies, func(p resultKey, _ bool) bool { return p.worker == worker })
	// Where a dropped result was the accepted one, accept another worker's
	// redundant copy instead.
	for _, p := range slices.SortedFunc(maps.Keys(c.redundantCopies), compareResultKeys) {
		if c.accepted[p.block] == nil {
			c.acceptResultOf(p.worker, p.block)
		}
	}
}

func compareResultKeys(a, b resultKey) int {
	return cmp.Or(cmp.Compare(a.worker, b.worker), cmp.Compare(a.block.Low, b.block.Low), cmp.Compare(a.block.High, b.block.High))
}

// sumReplacingWorkerResults returns the step's sum as it would be if other workers'
// copies replaced a suspect worker's results. The suspect's result stays where
// agreed reports that a second worker confirms it. The sum always uses a result
// for exactly the disputed block. sumReplacingWorkerResults returns nil if some block
// has no replacement.
func (c *stepResults) sumReplacingWorkerResults(worker string, disputed tree.Node, agreed func(tree.Node) bool) (root *blockResult) {
	others := slices.SortedFunc(maps.Keys(c.redundantCopies), compareResultKeys)
	pick := func(n tree.Node) *blockResult {
		if n != disputed && n.Low <= disputed.Low && disputed.High <= n.High {
			return nil
		}
		if first := c.accepted[n]; first != nil && (first.worker != worker || agreed(n)) {
			return first
		}
		for _, p := range others {
			if p.block == n && p.worker != worker {
				return c.redundantCopies[p]
			}
		}
		return nil
	}
	if !c.isCoveredBy(c.rootBlock(), func(n tree.Node) bool { return pick(n) != nil }) {
		return nil
	}
	var shares []blockContribution
	return c.sumSubtree(c.rootBlock(), pick, &shares)
}
