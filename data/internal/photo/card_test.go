package photo

import (
	"testing"

	"convoy/internal/formats/card"
)

// A model's card tells other programs how photos are compressed.
func TestCardDescribesTheCompression(t *testing.T) {
	told := card.ReductionTo(1).JPEG
	for side, table := range map[int][64]uint8{told.SmallSide - 1: told.SmallTable, told.SmallSide: told.Table} {
		var e encoder
		e.compress(hills(1, side, side))
		for k, at := range zigzag {
			if e.steps[k] != table[at] {
				t.Errorf("at %d pixels coefficient %d has the step %d, the card says %d", side, at, e.steps[k], table[at])
			}
		}
	}
	if small, large := limit(1, 1), limit(1000, 1000); small != told.MaxBytes || large != 1000*1000*told.MaxBits/8 {
		t.Errorf("the limits are %d and %d bytes, the card says %+v", small, large, told)
	}
}
