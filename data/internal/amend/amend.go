// Package amend applies corrections to the labels of a set, wherever those came from. Package
// corrections reads the tables.
package amend

import (
	"fmt"
	"path"
	"slices"
	"strings"

	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text"
	"convoy/internal/text/printable"
	"convoy/job"
	"convoy/job/reading"
)

// Options say which corrections to apply.
type Options struct {
	// Tables returns the set's tables. Of several rows about one image, the first counts.
	Tables func() ([]*corrections.Table, error)
	// Recorded, unless it is "", has the corrections of a run, which take the place of the tables.
	Recorded  string
	Separator string // of the set's own table, as in job.Table
	Whole     bool   // the set is only evaluated, so a correction may name a class that it lacks
	// KeepClasses keeps a class that has lost all its images, so that label k stays output k.
	KeepClasses bool
	// Exists reports whether a file is in the set's folder, although it is not an example.
	Exists func(file string) bool
}

// Result is a set after its corrections.
type Result struct {
	Labels
	Corrected string // the text of a corrections.Record; "" if nothing has changed
	Notes     notice.List
	Warnings  []reading.Warning
}

// Apply corrects l, without changing it.
func Apply(l Labels, o Options) (Result, error) {
	tables, err := o.Tables()
	var current Result
	if err == nil {
		current, err = byTables(l, tables, o)
	}
	if o.Recorded == "" {
		return current, err
	}
	recorded, failed := byRecord(l, o)
	if err == nil && len(tables) > 0 && current.Corrected != recorded.Corrected {
		recorded.Warnings = []reading.Warning{{
			Finding: fmt.Sprintf("the corrections in %s have changed since this job was recorded, and the job keeps the labels that it had", tables[0].Path),
			Choices: []reading.Choice{{Meaning: "the changes should count", Add: reading.Reading{Layout: job.Layout{Corrections: tables[0].Path}}}},
		}}
	}
	return recorded, failed
}

func byRecord(l Labels, o Options) (Result, error) {
	record, err := corrections.ParseRecord(o.Recorded)
	if err != nil || len(record) == 0 {
		return Result{Labels: l}, err
	}
	e := newEdit(l, o)
	for i, file := range l.Files {
		if c, found := record.Of(file); found {
			if err := e.correct(i, c); err != nil {
				return Result{}, fmt.Errorf("the recorded correction of %s no longer fits the files: restore them, or name the folder with --data to use its table", file)
			}
		}
	}
	return e.finish(l, "the job file"), nil
}

func byTables(l Labels, tables []*corrections.Table, o Options) (Result, error) {
	if len(tables) == 0 {
		return Result{Labels: l}, nil
	}
	files := map[string][]int{} // a table of labels may name a file twice
	for i, file := range l.Files {
		key := corrections.Key(file)
		files[key] = append(files[key], i)
	}
	e, decided := newEdit(l, o), map[string]bool{}
	var cautions notice.List
	for _, t := range tables {
		var strays []corrections.Row
		var unfit []error
		e.Whole = o.Whole && !t.Borrowed()
		for _, row := range t.Rows() {
			if decided[row.File] {
				continue
			}
			decided[row.File] = true
			if files[row.File] == nil {
				strays = append(strays, row)
			}
			for _, i := range files[row.File] {
				if err := e.correct(i, row.Correction); err != nil {
					unfit = append(unfit, fmt.Errorf("row %d of %s %w", row.Line, t.Path, err))
					break
				}
			}
			if unfit != nil && !t.Borrowed() {
				return Result{}, unfit[0]
			}
		}
		if unfit != nil {
			cautions.Add(notice.Gravef(reading.Ambiguous,
				"%s cannot be applied to the given labels (classes=[…] names those, and corrections='none' reads no table); %v", text.NumberOf(len(unfit), "correction"), unfit[0]))
		}
		cautions.Add(e.warnOfStrays(l, t.Path, strays)...)
	}
	from := strings.Join(lists.Map(tables, func(t *corrections.Table) string { return t.Path }), " and ")
	if len(e.record) > corrections.MaxApplied {
		return Result{}, fmt.Errorf("%s changes %d images, and a job can record %d corrections: change the labels themselves, or name a table of all labels with --labels", from, len(e.record), corrections.MaxApplied)
	}
	if e.added != nil {
		cautions.Add(notice.Cautionf(reading.Ambiguous, "only the corrections in %s have the class %s", from, lists.First(e.added, 5)).Advise("check its spelling"))
	}
	r := e.finish(l, from)
	r.Notes = slices.Concat(r.Notes, cautions).Reworded(printable.Text)
	return r, nil
}

// warnOfStrays tells of rows whose corrections are lost, because their files are not there. A row is
// fulfilled if its image was moved to the class that it names, or deleted as it says.
func (e *edit) warnOfStrays(l Labels, table string, rows []corrections.Row) notice.List {
	rows = slices.DeleteFunc(rows, func(r corrections.Row) bool { return e.Exists != nil && e.Exists(r.File) })
	if len(rows) == 0 {
		return nil
	}
	namesakes := map[string][]int{}
	for i, file := range l.Files {
		name := path.Base(corrections.Key(file))
		namesakes[name] = append(namesakes[name], i)
	}
	rows = slices.DeleteFunc(rows, func(r corrections.Row) bool {
		others := namesakes[path.Base(r.File)]
		label := corrections.Class(strings.Join(r.Labels, corrections.Separator))
		class, known := e.index[label]
		moved := known && slices.ContainsFunc(others, func(i int) bool { return slices.Equal(l.Targets.ClassesOf(l.Of[i]), []int32{class}) })
		return r.Exclude && others == nil || !r.Exclude && moved
	})
	if len(rows) == 0 {
		return nil
	}
	hint := ""
	if others := namesakes[path.Base(rows[0].File)]; len(others) == 1 {
		hint = fmt.Sprintf(" (did you mean %s?)", l.Files[others[0]])
	}
	return notice.List{notice.Gravef(reading.Ambiguous, "%s has %s for files that the set does not have, such as row %d for %s%s",
		table, text.NumberOf(len(rows), "row"), rows[0].Line, rows[0].File, hint).
		Advise("correct the paths, or delete those rows")}
}

// finish returns the result, and says what the corrections in a place have done.
func (e *edit) finish(before Labels, place string) Result {
	if len(e.record) == 0 {
		return Result{Labels: before, Notes: notice.List{notice.Notef("corrections_change_nothing", "the corrections in %s change nothing", place)}}
	}
	after, emptied := e.result(before)
	r := Result{Labels: after, Corrected: e.record.String()}
	// The description of the set counts them too.
	note := notice.Notef("corrections_applied", "the corrections in %s apply: %s", place, corrections.Summary(corrections.Count(r.Corrected)))
	if emptied != nil {
		note.Text += "; no image is left of " + lists.First(emptied, 5)
	}
	r.Notes = notice.List{note.DetailIf(emptied == nil)}
	return r
}
