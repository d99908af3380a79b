package codec

import "testing"

func TestCodesHaveAtMostSixteenBits(t *testing.T) {
	frequencies := [256]int{1, 2}
	for i := 2; i < 30; i++ {
		frequencies[i] = frequencies[i-1] + frequencies[i-2] + 1
	}
	var c codes
	var back table
	segment := c.define(nil, &frequencies)
	if n, ok := back.define(segment[:16], segment[16:]); n != 30 || !ok {
		t.Fatalf("%d symbols, valid: %t", n, ok)
	}
	var w writer
	for s := range 30 {
		w.put(uint32(c[s].bits), uint(c[s].length))
	}
	var r reader
	r.start(w.finish())
	for s := range uint(30) {
		if got := r.symbol(&back); got != s {
			t.Fatalf("symbol %d, want %d", got, s)
		}
	}
}
