package internal_test

import (
	"slices"
	"testing"

	"convoy/internal/notice"
)

func TestNoticesAreOrderedAndAbridged(t *testing.T) {
	var all notice.List
	all.Add(
		notice.Detailf("a", "usual"), notice.Notef("b", "first"), notice.Notice{}, notice.Cautionf("c", "Doubtful.").Advise("Check it."),
		notice.Notef("d", "second"), notice.Notef("b", "first"), notice.Gravef("e", "wrong: all").Advise("stop"), notice.Notef("f", "third").Advise("act"))
	for _, c := range []struct {
		got  notice.List
		want []string
	}{
		{all.Unique().Sorted(), []string{"wrong: all; stop", "Doubtful. Check it.", "first", "second", "third: act", "usual"}},
		{all.Cautions(), []string{"Doubtful. Check it.", "wrong: all; stop"}},
		{all.Foremost(2), []string{"first", "third: act"}},
		{all.Foremost(9), []string{"first", "second", "third: act"}},
	} {
		if got := c.got.Lines(); !slices.Equal(got, c.want) {
			t.Errorf("got %q, want %q", got, c.want)
		}
	}
}
