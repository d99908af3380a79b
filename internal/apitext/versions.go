package apitext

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

// This file sorts and describes the versions of a dataset: the datasets in a cluster that were
// uploaded under the same name, and that their manifest digests distinguish.
//
// The test is in another folder:
//
//	go test ./test/stories -run TestVersionsOfASet

// SortSetsByNameThenNewest returns the datasets sorted by name. Versions with the same name are sorted from the newest
// upload to the oldest.
func SortSetsByNameThenNewest(datasets []*api.SetUsage) []*api.SetUsage {
	return slices.SortedFunc(slices.Values(datasets), func(a, b *api.SetUsage) int {
		return cmp.Or(strings.Compare(a.Name, b.Name), cmp.Compare(b.UploadedUnixNanos, a.UploadedUnixNanos), strings.Compare(a.Manifest, b.Manifest))
	})
}

// FormatSetVersions formats the first few versions of a dataset, newest first, for a message that asks the user to
// choose one. It shows each version's short digest, size and upload time.
func FormatSetVersions(datasets []*api.SetUsage) string {
	const maxListed = 8
	return lists.First(lists.Map(SortSetsByNameThenNewest(datasets), func(s *api.SetUsage) string {
		size := host.Bytes(s.Bytes)
		if s.Examples > 0 { // pretrained weights and uploads by older releases have no example count
			size = text.NumberOf(int(s.Examples), "example")
		}
		return fmt.Sprintf("%s (%s%s)", text.Short(s.Manifest), size, text.If(s.UploadedUnixNanos != 0, ", uploaded "+text.Local(s.UploadedUnixNanos)))
	}), maxListed)
}
