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
		{C: 3, H: 32, W: 32}:   "must be multiples of 14",
		{C: 3, H: 140, W: 100}: "must be multiples of 14",
		{C: 1, H: 8, W: 8}:     "must be multiples of 14",
		{C: 1, H: 14, W: 42}:   "",
	} {
		if _, err := m.Build(2, in, nn.Options{}); (err == nil) != (want == "") || err != nil && !strings.HasSuffix(err.Error(), want) {
			t.Errorf("%v: the error is %v, want %q", in, err, want)
		}
	}
}
