package division

import (
	"slices"

	"convoy/internal/numeric/tree"
)

// PartitionIntoSubtrees partitions blocks of micro-batches into the relay groups of a
// two-level all-reduce. It returns the largest subtrees of root, a node of the
// reduction tree, that contain between 1 and maxBlocks of the blocks. The
// blocks must be in ascending order and must not overlap.
func PartitionIntoSubtrees(root tree.Node, blocks []tree.Node, maxBlocks int) []tree.Node {
	switch {
	case len(blocks) == 0:
		return nil
	case len(blocks) <= maxBlocks:
		return []tree.Node{root}
	}
	left, right := root.Children()
	cut, _ := slices.BinarySearchFunc(blocks, right.Low, func(n tree.Node, low int) int { return n.Low - low })
	return append(PartitionIntoSubtrees(left, blocks[:cut], maxBlocks), PartitionIntoSubtrees(right, blocks[cut:], maxBlocks)...)
}
