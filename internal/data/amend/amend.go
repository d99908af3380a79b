// Package amend applies corrections to the labels of a set, wherever those came from. Package
// corrections reads the tables.
package amend

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"convoy/internal/formats/corrections"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/text/printable"
	"convoy/job"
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
	// Photos has the files in the set's folder, also those that are not examples. It may be nil.
	Photos *corrections.Photos
	// Earlier has the corrections that the labels already include.
	Earlier corrections.Record
}

// Result is a set after its corrections.
type Result struct {
	Labels
	Corrected string // the text of a corrections.Record; "" if nothing has changed
	Notes     notice.List
	Warnings  []reading.Warning
}

// Apply corrects l, without changing it.
func Apply(ctx context.Context, l Labels, o Options) (Result, error) {
	tables, err := o.Tables()
	var current Result
	if err == nil {
		current, err = byTables(ctx, l, tables, o)
	}
	if o.Recorded == "" {
		return current, err
	}
	recorded, failed := byRecord(l, o)
	if err == nil && len(tables) > 0 && !corrections.SameChanges(current.Corrected, recorded.Corrected) {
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
	return e.finish(l, "the job file", corrections.IsAfterSplit(o.Recorded)), nil
}

func byTables(ctx context.Context, l Labels, tables []*corrections.Table, o Options) (Result, error) {
	if len(tables) == 0 {
		return Result{Labels: l}, nil
	}
	e := newEdit(l, o)
	e.byKey, e.decided = map[string][]int{}, map[string]bool{}
	for i, file := range l.Files {
		key := corrections.Key(file)
		e.byKey[key] = append(e.byKey[key], i)
	}
	var cautions notice.List
	for _, t := range tables {
		told, err := e.obey(ctx, l, t, o.Whole)
		if err != nil {
			return Result{}, err
		}
		cautions.Add(told...)
	}
	from := strings.Join(lists.Map(tables, func(t *corrections.Table) string { return t.Path }), " and ")
	if len(e.record) > corrections.MaxApplied {
		return Result{}, fmt.Errorf("%s changes %d images, and a job can record %d corrections: change the labels themselves, or name a table of all labels with --labels", from, len(e.record), corrections.MaxApplied)
	}
	if e.added != nil {
		cautions.Add(notice.Cautionf(reading.Ambiguous, "only the corrections in %s have the class %s", from, lists.First(e.added, 5)).Advise("check its spelling"))
	}
	r := e.finish(l, from, true)
	r.Notes = slices.Concat(r.Notes, cautions).Reworded(printable.Text)
	return r, nil
}

// finish returns the result, and says what the corrections in a place have done.
func (e *edit) finish(before Labels, place string, afterSplit bool) Result {
	if len(e.record) == 0 {
		return Result{Labels: before, Notes: notice.List{notice.Notef("corrections_change_nothing", "the corrections in %s change nothing", place)}}
	}
	after, emptied := e.result(before)
	r := Result{Labels: after, Corrected: e.record.String()}
	if afterSplit {
		r.Corrected = e.record.AfterSplit()
	}
	// The description of the set counts them too.
	note := notice.Notef("corrections_applied", "the corrections in %s apply: %s", place, corrections.Summary(corrections.Count(r.Corrected)))
	if emptied != nil {
		note.Text += "; no image is left of " + lists.First(emptied, 5)
	}
	r.Notes = notice.List{note.DetailIf(emptied == nil)}
	return r
}
