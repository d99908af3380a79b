package internal_test

import (
	"testing"

	"convoy/internal/test/testenv"
)

var kept []byte

func TestAllocsSteady(t *testing.T) {
	if n := testenv.SteadyAllocs(func() { kept = make([]byte, 1000) }); n != 1 {
		t.Errorf("one allocation is counted as %v", n)
	}
	if n := testenv.SteadyAllocs(func() { kept[0]++ }); n != 0 {
		t.Errorf("none is counted as %v", n)
	}
	if n := testenv.FewAllocs(func() { kept = make([]byte, 1000) }); n != 1 {
		t.Errorf("Few counts one allocation as %v", n)
	}
	if n := testenv.FewAllocs(func() { kept[0]++ }); n != 0 {
		t.Errorf("Few counts none as %v", n)
	}
}

func TestAllocsBytes(t *testing.T) {
	if n := testenv.AllocatedBytes(func() { kept = make([]byte, 3<<20) }); n>>20 != 3 {
		t.Errorf("3 MiB are counted as %d bytes", n)
	}
}
