package lists

import (
	"slices"
	"strconv"
	"testing"
)

func TestMap(t *testing.T) {
	if got := Map([]int{3, 1, 2}, strconv.Itoa); !slices.Equal(got, []string{"3", "1", "2"}) {
		t.Errorf("got %q", got)
	}
	if got := Map([]int{}, strconv.Itoa); got != nil {
		t.Errorf("an empty list gives %#v, want nil", got)
	}
}

func TestFind(t *testing.T) {
	odd := func(n int) bool { return n%2 == 1 }
	if first, none := Find([]int{2, 5, 3}, odd), Find([]int{2}, odd); first != 5 || none != 0 {
		t.Errorf("got %d and %d, want 5 and 0", first, none)
	}
}
