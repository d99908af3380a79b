package formats_test

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/formats/classnames"
)

func TestClassNamesCompare(t *testing.T) {
	classes := func(names string) classnames.Classes { // _ stands for a class without a name
		list := strings.Fields(names)
		if list[0] == "_" {
			return classnames.Classes{Count: len(list)}
		}
		return classnames.Classes{Count: len(list), Names: list}
	}
	for _, c := range []struct{ was, now, want string }{
		{"cat dog", "cat dog", "in place"},
		{"cat dog", "Cat DOG", "in place"},
		{"cat dog fox", "cat dog wolf", `in place "fox" → "wolf"`},
		{"cat dog", "gato perro", `in place "cat" → "gato", "dog" → "perro"`},
		{"_ _", "_ _", "in place"},
		{"_ _", "1 2", `in place "0" → "1", "1" → "2"`},
		{"1 2", "_ _", `in place "1" → "0", "2" → "1"`},
		{"_ _ _", "2 0 1", `[2 0 1] moved: "2", "0", "1"`},
		{"_ _", "_ _ _", `[-1 -1 -1] new: "0", "1", "2"; gone: "0", "1"`},
		{"0 1", "1 2", `[1 -1] moved: "1"; new: "2"; gone: "0"`},
		{"1 10 2", "01 02 10", `[0 2 1] moved: "02", "10"`},
		{"cat dog fox", "ant cat dog", `[-1 0 1] moved: "cat", "dog"; new: "ant"; gone: "fox"`},
		{"cat dog", "cat dog fox", `[0 1 -1] new: "fox"`},
		{"cat dog fox", "cat dog", `[0 1] gone: "fox"`},
	} {
		change := classnames.Compare(classes(c.was), classes(c.now))
		got := fmt.Sprint(change.Rows, " ", change)
		if change.InPlace() {
			got = strings.TrimSpace("in place " + change.Renamed())
		}
		if got != c.want {
			t.Errorf("%s, then %s: %s, want %s", c.was, c.now, got, c.want)
		}
	}
}
