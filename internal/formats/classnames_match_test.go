package formats_test

import (
	"fmt"
	"strings"
	"testing"

	"convoy/internal/formats/classnames"
)

func TestClassNamesFind(t *testing.T) {
	l := classnames.List{Names: []string{"0", "1", "10", "2", "tabby, Tabby cat", "crane", "crane, bird", "a, b", "c, b"}}
	for given, want := range map[string]string{
		"2": "3 <nil>", "02": "3 <nil>", "10.0": "2 <nil>", "tabby_cat": "4 <nil>", "Crane": "5 <nil>", "8": "8 <nil>",
		"b": "classes 7 and 8", "9": "0 to 8", "-1": "0 to 8",
	} {
		if got := fmt.Sprint(l.Find(given)); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", given, got, want)
		}
	}
}

func TestByValue(t *testing.T) {
	for names, want := range map[string]string{"2 0": "[2 0]", "10 11 9": "[1 2 0]", "-1 -2 0": "[1 0 2]", "1 3": "[]", "01 1 2": "[]", "0 1 a": "[]"} {
		if got := fmt.Sprint(classnames.ByValue(3, strings.Fields(names))); got != want {
			t.Errorf("%s: %s, want %s", names, got, want)
		}
	}
}
