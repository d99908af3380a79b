package internal_test

import (
	"slices"
	"strconv"
	"testing"

	"convoy/internal/lists"
)

func TestListsMap(t *testing.T) {
	if got := lists.Map([]int{3, 1, 2}, strconv.Itoa); !slices.Equal(got, []string{"3", "1", "2"}) {
		t.Errorf("got %q", got)
	}
	if got := lists.Map([]int{}, strconv.Itoa); got != nil {
		t.Errorf("an empty list gives %#v, want nil", got)
	}
}

func TestListsFind(t *testing.T) {
	odd := func(n int) bool { return n%2 == 1 }
	if first, none := lists.Find([]int{2, 5, 3}, odd), lists.Find([]int{2}, odd); first != 5 || none != 0 {
		t.Errorf("got %d and %d, want 5 and 0", first, none)
	}
}
