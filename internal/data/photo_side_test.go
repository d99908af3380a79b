package data_test

import (
	"testing"

	"convoy/internal/data/photo"
	"convoy/internal/job/card"
)

// A model's card tells other programs which photos are long.
func TestCardDescribesLongPhotos(t *testing.T) {
	const side = 100
	longest := card.ReductionTo(side).MaxSquares * side
	if within, beyond := photo.SideOf(side, longest, side), photo.SideOf(side, longest+1, side); within != side || beyond >= side {
		t.Errorf("photos of %d and %d pixels in length get the sides %d and %d", longest, longest+1, within, beyond)
	}
}
