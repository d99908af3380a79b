package division

import (
	"slices"

	"convoy/internal/numeric/tree"
)

// Groups returns the largest subtrees of root that have 1 to size of some nodes. The nodes are in
// order, and do not overlap.
func Groups(root tree.Node, nodes []tree.Node, size int) []tree.Node {
	switch {
	case len(nodes) == 0:
		return nil
	case len(nodes) <= size:
		return []tree.Node{root}
	}
	left, right := root.Children()
	cut, _ := slices.BinarySearchFunc(nodes, right.Low, func(n tree.Node, low int) int { return n.Low - low })
	return append(Groups(left, nodes[:cut], size), Groups(right, nodes[cut:], size)...)
}
