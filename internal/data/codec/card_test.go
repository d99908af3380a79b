package codec

import (
	"testing"

	"convoy/internal/data/resize"
	"convoy/internal/job/card"
)

// A model's card tells other programs how photos are compressed.
func TestCardDescribesTheCompression(t *testing.T) {
	told := card.ReductionTo(1).JPEG
	for side, table := range map[int][64]uint8{told.SmallSide - 1: told.SmallTable, told.SmallSide: told.Table} {
		var e encoder
		e.compress(resize.Planes{Pixels: make([]byte, side*side), Channels: 1, Height: side, Width: side})
		for k, at := range zigzag {
			if e.steps[k] != table[at] {
				t.Errorf("at %d pixels coefficient %d has the step %d, the card says %d", side, at, e.steps[k], table[at])
			}
		}
	}
	if small, large := Limit(1, 1), Limit(1000, 1000); small != told.MaxBytes || large != 1000*1000*told.MaxBits/8 {
		t.Errorf("the limits are %d and %d bytes, the card says %+v", small, large, told)
	}
}
