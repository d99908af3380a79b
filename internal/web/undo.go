package web

import (
	"sync"

	"convoy/internal/formats/corrections"
)

// maxUndoSteps is the number of decisions about one photo that can be undone one by one.
const maxUndoSteps = 50

// An undoHistory remembers the rows that a page's decisions have replaced, because a table of corrections has only the
// last decision about each photo.
type undoHistory struct {
	mu    sync.Mutex // is held while a table changes, so that the steps have the table's order
	steps map[photoInTable][]undoStep
}

type photoInTable struct{ table, file string }

// An undoStep is one decision. A nil row stands for a photo without a decision.
type undoStep struct{ before, after *corrections.Row }

// A rowChange changes the row of one photo. It gets that photo's steps, the last one last, and returns the new ones.
type rowChange func(t *corrections.Table, steps []undoStep) ([]undoStep, error)

// update changes a table, and keeps the photo's new steps if the table was written.
func (h *undoHistory) update(place corrections.Place, file string, change rowChange) error {
	h.mu.Lock()
	defer h.mu.Unlock()
	photo := photoInTable{place.Path, file}
	var steps []undoStep
	err := place.Update(func(t *corrections.Table) (err error) {
		steps, err = change(t, h.steps[photo])
		return err
	})
	if err != nil {
		return err
	}
	if h.steps == nil {
		h.steps = map[photoInTable][]undoStep{}
	}
	h.steps[photo] = steps[max(0, len(steps)-maxUndoSteps):]
	return nil
}

// rowOf returns a photo's row, or nil.
func rowOf(t *corrections.Table, file string) *corrections.Row {
	if row, decided := t.Of(file); decided {
		return &row
	}
	return nil
}

func sameDecision(a, b *corrections.Row) bool {
	if a == nil || b == nil {
		return a == b
	}
	return a.Exclude == b.Exclude && (a.Exclude || a.Confirms(b.Labels)) // a table may spell a class in another way
}
