package api

import "fmt"

// IsBlob reports whether the entry holds weights or a state, and not a data set.
func (s *SetUsage) IsBlob() bool { return s.GetKind() == SetKind_SET_KIND_BLOB }

// Title names the entry in a message.
func (s *SetUsage) Title() string {
	if s.IsBlob() {
		return fmt.Sprintf("weights %.12s", s.GetManifest())
	}
	return fmt.Sprintf("data set %s (%.12s)", s.GetName(), s.GetManifest())
}
