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
	var change func(*corrections.Table)
	switch decision := v.Query.Get("decision"); decision {
	case "label":
		names, err := classesNamed(v.Query["class"], e.set.Manifest)
		if err != nil {
			return err
		}
		change = func(t *corrections.Table) { t.Put(e.file, corrections.Correction{Labels: names}, set.basis(t, e)) }
	case "exclude":
		change = func(t *corrections.Table) { t.Put(e.file, corrections.Correction{Exclude: true}, set.basis(t, e)) }
	case "undo":
		change = func(t *corrections.Table) { set.undo(t, e.file) }
	default:
		return refusal(codes.InvalidArgument, "the decision is %.40q: want label, exclude or undo", decision)
	}
	files, err := filesOf(e.set)
	if err != nil {
		return err
	}
	err = set.place.Update(func(t *corrections.Table) error {
		_, _, err := t.Follow(v.ctx, files, formats.PhotoFiles(set.Dir))
		change(t)
		return cmp.Or(err, e.set.Err())
	})
	if err != nil {
		return refusal(codes.FailedPrecondition, "%v", err)
	}
	return nil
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

// undo takes one step back. If the run was trained with a correction of the image, a later decision
// gives way to that correction, and only a further undo removes the row.
func (c correctable) undo(t *corrections.Table, file string) {
	now, decided := t.Of(file)
	if earlier, had := c.applied.Of(file); had && decided && !now.Equal(earlier) {
		t.Put(file, earlier, now.Basis)
	} else {
		t.Remove(file)
	}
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
