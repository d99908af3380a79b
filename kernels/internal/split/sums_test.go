package split

import "testing"

// TestTreeStep writes out the sums of 8 micro-batches, for each choice of those that have examples.
func TestTreeStep(t *testing.T) {
	for present := 1; present < 1<<8; present++ {
		cuts, stack := []int{0}, []string{}
		for m := range 8 {
			cuts = append(cuts, cuts[m]+present>>m&1)
		}
		for m := range 8 {
			if cuts[m] == cuts[m+1] {
				continue
			}
			depth, additions := TreeSumStackStep(cuts, m)
			if depth != len(stack) || depth >= MaxTreeStackDepth(cuts) {
				t.Fatalf("cuts %v: micro-batch %d has a depth of %d on the stack %v", cuts, m, depth, stack)
			}
			stack = append(stack, string(rune('0'+m)))
			for ; additions > 0; additions, depth = additions-1, depth-1 {
				stack = append(stack[:depth-1], "("+stack[depth-1]+stack[depth]+")")
			}
		}
		if want := treeOf(cuts, 0, 8); len(stack) != 1 || stack[0] != want {
			t.Errorf("cuts %v: the stack is %v, want %s", cuts, stack, want)
		}
	}
}

// treeOf writes out the sum of the micro-batches from low to high−1.
func treeOf(cuts []int, low, high int) string {
	switch middle := (low + high) / 2; {
	case high-low == 1:
		return string(rune('0' + low))
	case cuts[low] == cuts[middle]:
		return treeOf(cuts, middle, high)
	case cuts[middle] == cuts[high]:
		return treeOf(cuts, low, middle)
	default:
		return "(" + treeOf(cuts, low, middle) + treeOf(cuts, middle, high) + ")"
	}
}
