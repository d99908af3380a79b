package models

import (
	"strings"
	"testing"

	"convoy/nn"
)

func TestImagesMustDivideIntoPatches(t *testing.T) {
	m, err := Lookup("dinov2-small")
	if err != nil {
		t.Fatal(err)
	}
	for in, want := range map[nn.Shape]string{
		{C: 3, H: 32, W: 32}:   "such as 28 or 42",
		{C: 3, H: 140, W: 100}: "such as 140x98 or 140x112",
		{C: 1, H: 8, W: 8}:     "such as 14",
		{C: 1, H: 14, W: 42}:   "",
	} {
		if _, err := m.Build(2, in, nn.Options{}); (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v: the error is %v, want %q", in, err, want)
		}
	}
}
