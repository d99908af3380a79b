package web

import (
	"cmp"
	"net/http"
	"slices"
	"strconv"

	"google.golang.org/grpc/codes"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/data/formats"
	"convoy/internal/formats/corrections"
	"convoy/internal/target"
)

// correct writes one decision into the table of corrections. It answers 204 once that is on the disk,
// and otherwise with the error as plain text. The streams show the result.
func (p *Page) correct(w http.ResponseWriter, r *http.Request) {
	if err := p.newVisit(r.Context(), "", r.URL.Query()).decide(); err != nil {
		http.Error(w, err.Error(), httpStatus(err))
		return
	}
	p.outdate()
	w.WriteHeader(http.StatusNoContent)
}

// decide changes the row of the query's example. The browser sends only numbers: the names of the file
// and the classes are the run's own.
func (v *visit) decide() error {
	if err := v.mayCorrect(); err != nil {
		return err
	}
	j := v.status(v.Query.Get("job"))
	if j == nil || v.Problem != nil {
		return cmp.Or(v.Problem, errNoAnswer)
	}
	set, err := correctableOf(j)
	if err != nil {
		return err
	}
	e, err := v.example(j)
	if err != nil {
		return err
	} else if e.file == "" {
		return errUnnamed
	}
	chosen, err := v.chosenCorrection(e.set.Manifest)
	if err != nil {
		return err
	}
	files, err := filesOf(e.set)
	if err != nil {
		return err
	}
	if chosen != nil && formats.PhotoIsGone(v.ctx, set.Dir, e.file, files) {
		return errMoved
	}
	err = v.page.undo.update(set.place, e.file, func(t *corrections.Table, steps []undoStep) ([]undoStep, error) {
		_, _, err := t.Follow(v.ctx, files, formats.PhotoFiles(set.Dir))
		if n := len(steps); n > 0 && !sameDecision(steps[n-1].after, rowOf(t, e.file)) { // another program has decided since
			steps = nil
		}
		if chosen == nil {
			steps = set.undo(t, e.file, steps)
		} else {
			steps = set.put(t, e, *chosen, steps)
		}
		return steps, cmp.Or(err, e.set.Err())
	})
	if err != nil {
		return refusal(codes.FailedPrecondition, "%v", err)
	}
	return nil
}

var errMoved = refusal(codes.FailedPrecondition, "the photo has been moved, renamed or deleted since this run, so the next run would not find it: "+
	"put it back, or train again and decide in that run")

// chosenCorrection returns the decision in the query, or nil for an undo.
func (v *visit) chosenCorrection(m data.Manifest) (*corrections.Correction, error) {
	switch decision := v.Query.Get("decision"); decision {
	case "label":
		names, err := classesNamed(v.Query["class"], m)
		return &corrections.Correction{Labels: names}, err
	case "exclude":
		return &corrections.Correction{Exclude: true}, nil
	case "undo":
		return nil, nil
	default:
		return nil, refusal(codes.InvalidArgument, "the decision is %.40q: want label, exclude or undo", decision)
	}
}

// put writes a decision, and adds it to the example's steps unless it repeats the last one.
func (c correctable) put(t *corrections.Table, e example, chosen corrections.Correction, steps []undoStep) []undoStep {
	before := rowOf(t, e.file)
	t.Put(e.file, chosen, c.basis(t, e))
	if after := rowOf(t, e.file); !sameDecision(before, after) {
		return append(slices.Clip(steps), undoStep{before, after})
	}
	return steps
}

// basis returns what a decision about an example rests on. If the run has corrected its label, only its row
// knows the earlier one.
func (c correctable) basis(t *corrections.Table, e example) corrections.Basis {
	row, _ := t.Of(e.file)
	b := corrections.Basis{From: row.From, Content: cmp.Or(formats.PhotoFiles(c.Dir).Content(e.file), row.Content)}
	if _, corrected := c.applied.Of(e.file); !corrected {
		m, label := e.set.Manifest, core.ReadImage(e.set, e.set.Split(e.Split), e.Index, new(core.Photo))
		b.From = append([]string{}, labelsOf(m.ClassesOf(label), m.NamesOfClasses()).names...) // not nil
	}
	return b
}

// undo reverts the last of a photo's steps, and returns the others. A decision that this page has not made gives way
// to the correction with which the run was trained, and only a further undo removes the row.
func (c correctable) undo(t *corrections.Table, file string, steps []undoStep) []undoStep {
	now := rowOf(t, file)
	var restored *corrections.Row
	if earlier, had := c.applied.Of(file); len(steps) > 0 {
		restored, steps = steps[len(steps)-1].before, steps[:len(steps)-1]
	} else if had && now != nil && !now.Equal(earlier) {
		restored = &corrections.Row{Correction: earlier, Basis: now.Basis}
	}
	if restored == nil {
		t.Remove(file)
	} else {
		t.Put(file, restored.Correction, restored.Basis)
	}
	return steps
}

// classesNamed returns the names of the classes with some numbers, in the set's order.
func classesNamed(numbers []string, m data.Manifest) ([]string, error) {
	if m.Kind().Has(target.Ranking) && len(numbers) != 1 {
		return nil, refusal(codes.InvalidArgument, "an image of this data set has one class, not %d: choose one", len(numbers))
	}
	var classes []int32
	for _, number := range numbers {
		class, err := strconv.Atoi(number)
		if err != nil || class < 0 || class >= m.Classes {
			return nil, refusal(codes.InvalidArgument, "the class is %.40q: want a whole number from 0 to %d", number, m.Classes-1)
		}
		classes = append(classes, int32(class))
	}
	slices.Sort(classes)
	return labelsOf(slices.Compact(classes), m.NamesOfClasses()).names, nil
}
