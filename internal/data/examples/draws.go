package examples

import (
	"errors"
	"fmt"

	"convoy/internal/data/dataset"
	"convoy/job"
)

// checkDraws checks what the header says about stored draws.
func (h Header) checkDraws() error {
	switch {
	case h.Draws == 0:
		return nil
	case h.Draws < 2 || h.Draws > job.MaxDraws:
		return fmt.Errorf("%d draws, want 2 to %d", h.Draws, job.MaxDraws)
	case !h.Exact:
		return errors.New("draws of images that are not exact")
	}
	return nil
}

// separateDraws moves the lines of the further draws from Examples to FurtherDraws, and checks that each
// training example has each draw once. A further draw gets a name of its own, because Open finds images by name.
func (f *File) separateDraws() error {
	ordinary, trained := 0, 0
	placeInTraining := map[int]int{} // by the index among all examples
	for ; ordinary < len(f.Examples) && f.Examples[ordinary].Draw == 0; ordinary++ {
		if f.Examples[ordinary].Split == dataset.Train {
			placeInTraining[ordinary] = trained
			trained++
		}
	}
	further := f.Examples[ordinary:]
	if want := max(f.Draws-1, 0) * trained; len(further) != want {
		return fmt.Errorf("%d lines of further draws, want %d for %d training examples", len(further), want, trained)
	}
	f.Examples, f.FurtherDraws = f.Examples[:ordinary], make([]Example, len(further))
	for k, e := range further {
		place, trains := placeInTraining[e.Item]
		switch {
		case e.Draw < 1 || e.Draw >= f.Draws:
			return fmt.Errorf("example %d: draw %d, want 1 to %d", ordinary+k, e.Draw, f.Draws-1)
		case !trains || e.Split != dataset.Train:
			return fmt.Errorf("example %d: a draw of example %d, but only training examples have draws", ordinary+k, e.Item)
		case e.Path != "":
			return fmt.Errorf("example %d: the image of a draw is not in the file", ordinary+k)
		}
		slot := &f.FurtherDraws[(e.Draw-1)*trained+place]
		if slot.Draw != 0 {
			return fmt.Errorf("example %d has draw %d twice", e.Item, e.Draw)
		}
		e.Name = fmt.Sprintf("%s (example %d, draw %d)", f.Examples[e.Item].Name, e.Item, e.Draw)
		*slot = e
	}
	return nil
}
