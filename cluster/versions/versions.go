// Package versions tells apart the data sets of a cluster that have one name.
package versions

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"convoy/api"
	"convoy/internal/lists"
	"convoy/internal/system/host"
	"convoy/internal/text"
)

// NewestFirst returns sets by their names, and those of one name from the last upload to the first.
func NewestFirst(sets []*api.SetUsage) []*api.SetUsage {
	return slices.SortedFunc(slices.Values(sets), func(a, b *api.SetUsage) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(b.UploadedUnixNanos, a.UploadedUnixNanos), strings.Compare(a.Manifest, b.Manifest))
	})
}

// Describe lists the first few of the sets among which a user must choose.
func Describe(sets []*api.SetUsage) string {
	const few = 8
	return lists.First(lists.Map(NewestFirst(sets), func(s *api.SetUsage) string {
		size := host.Bytes(s.Bytes)
		if s.Examples > 0 { // not of weights, or from an earlier release
			size = text.NumberOf(int(s.Examples), "example")
		}
		return fmt.Sprintf("%s (%s%s)", text.Short(s.Manifest), size, text.If(s.UploadedUnixNanos != 0, ", uploaded "+text.Local(s.UploadedUnixNanos)))
	}), few)
}
