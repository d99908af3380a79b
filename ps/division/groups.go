package division

import (
	"slices"

	"convoy/internal/numeric/tree"
)

// Groups returns the largest subtrees of root that have 1 to size of some nodes. The nodes are in
// order, and do not overlap.
func Groups(root tree.Node, blocks []tree.Node, maxBlocks int) []tree.Node {
	switch {
	case len(blocks) == 0:
		return nil
	case len(blocks) <= maxBlocks:
		return []tree.Node{root}
	}
	left, right := root.Children()
	cut, _ := slices.BinarySearchFunc(blocks, right.Low, func(n tree.Node, low int) int { return n.Low - low })
	return append(Groups(left, blocks[:cut], maxBlocks), Groups(right, blocks[cut:], maxBlocks)...)
}
