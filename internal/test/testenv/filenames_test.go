package testenv

import (
	"slices"
	"strings"
	"testing"
)

func TestCollisions(t *testing.T) {
	for paths, want := range map[string][][2]string{
		"cat/1.png cat/2.png dog/1.png":        nil,
		"train/Cat/1.png test/cat/1.png":       nil,
		"cat/ cat/1.png ./cat/1.png":           nil,
		"b.PNG B.png":                          {{"B.png", "b.PNG"}},
		"cat/1.png Cat/2.png":                  {{"Cat", "cat"}},
		"V\u00f6gel/1.png Vo\u0308gel/2.png":   {{"Vo\u0308gel", "V\u00f6gel"}},
		"a/\u00c4pfel.png a/a\u0308pfel.png b": {{"a/a\u0308pfel.png", "a/\u00c4pfel.png"}},
	} {
		if got := NameCollisions(strings.Fields(paths)); !slices.Equal(got, want) {
			t.Errorf("%+q: %+q, want %+q", paths, got, want)
		}
	}
}

func TestMerges(t *testing.T) {
	if !merges(t, "a/b", "a/b") || merges(t, "a/b", "a/c") {
		t.Error("want one path to merge with itself, and not with another")
	}
}
