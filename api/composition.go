package api

import (
	"cmp"
	"slices"
)

// NewGroups describes groups of these sizes. It returns nil if none has two examples.
func NewGroups(sizes []int, suspected bool) *Groups {
	var sum, squares int64
	for _, n := range sizes {
		sum, squares = sum+int64(n), squares+int64(n)*int64(n)
	}
	if sum == squares {
		return nil
	}
	return &Groups{Count: uint32(len(sizes)), Effective: float64(sum*sum) / float64(squares), Suspected: suspected}
}

// NewClassSizes sums up the number of each class's examples in the training split, and in the other splits.
func NewClassSizes(train []int, others ...[]int) *ClassSizes {
	c := &ClassSizes{}
	for class, n := range train {
		switch {
		case n > 0:
			c.Commonest, c.Rarest = max(c.Commonest, uint32(n)), min(cmp.Or(c.Rarest, uint32(n)), uint32(n))
		case !slices.ContainsFunc(others, func(split []int) bool { return split[class] > 0 }):
			if c.Empty++; c.Empty <= mostUnpredicted {
				c.SomeEmpty = append(c.SomeEmpty, uint32(class))
			}
		}
	}
	return c
}

// Imbalanced reports whether a class has at least twice the training examples of another one. If they were not
// counted, the classes of a split that the training has held out stand in for them. Both may be nil.
func (c *ClassSizes) Imbalanced(heldOut *Measured) bool {
	if c == nil {
		return heldOut.Unequal()
	}
	return c.Commonest >= 2*c.Rarest
}
