package platform

import (
	"fmt"
	"slices"
	"strings"
	"testing"
)

func TestNameListSortsAcrossBlocks(t *testing.T) {
	names := []string{"", "a\x00b", "a", strings.Repeat("long", nameBlock/2)}
	for i := range 20000 {
		names = append(names, fmt.Sprint(i*7919%20011, ".png"))
	}
	var l NameList
	for _, name := range names {
		l.Add(name)
	}
	if slices.Sort(names); !slices.Equal(slices.Collect(l.Sorted), names) || len(l.blocks) < 3 {
		t.Errorf("the %d blocks give other names", len(l.blocks))
	}
}
