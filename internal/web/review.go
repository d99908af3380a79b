package web

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"html/template"
	"os"
	"slices"
	"strconv"
	"strings"
	"time"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/data"
	"convoy/internal/data/formats"
	"convoy/internal/evaluate/crossval"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/corrections"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/objects"
	"convoy/internal/target"
	"convoy/job"
)

// A card shows a suspect or a mistake. assets/review.js opens it in a dialog.
type card struct {
	Example          string // from exampleID
	File             string // "" if it is not known
	Title            string // the file, or else the example's number
	Image            template.URL
	Given, Suggested labels
}

// Path returns the parts of the title, between which a line may break.
func (c card) Path() []string { return strings.SplitAfter(c.Title, "/") }

// labels are the classes of one example.
type labels struct {
	numbers []int32
	names   []string
}

func labelsOf(numbers []int32, classes []string) labels {
	return labels{numbers, lists.Map(numbers, func(class int32) string { return classes[class] })}
}

// Words lists the classes for people.
func (l labels) Words() string { return crossval.Words(l.names) }

// Numbers lists the classes for the script, in ascending order.
func (l labels) Numbers() string {
	return strings.Trim(fmt.Sprint(slices.Sorted(slices.Values(l.numbers))), "[]")
}

// exampleID names an example to a browser. It includes the set's digest, because a tab may outlive its
// run: in another run with the same folder, the same number is another image.
func exampleID(d job.Data, at scoring.Position) string {
	return fmt.Sprintf("%s-%d-%.16s", at.Split, at.Index, d.Manifest)
}

// An example is one that a browser has named.
type example struct {
	scoring.Position
	set  *data.Set
	file string // "" if it is not known
}

// example finds the labelled example that the query names in a job's data set.
func (v *visit) example(j *api.JobStatus) (e example, err error) {
	id := v.Query.Get("example")
	if e.set, err = runs.SetOf(v.ctx, runs.Only(v.ctx, v.page.reader, j.Job), dataOf(j)); err != nil {
		return e, err
	}
	if parts := strings.Split(id, "-"); len(parts) == 3 {
		e.Split = parts[0]
		e.Index, _ = strconv.Atoi(parts[1]) // then the ID differs
	}
	inSplit := slices.Contains([]string{data.Train, data.Val, data.Test}, e.Split) && e.Index < e.set.Manifest.Len(e.Split)
	if !inSplit || id != exampleID(dataOf(j), e.Position) {
		return e, refusal(codes.NotFound, "this run has no example %.60q: load the page again", id)
	}
	files, err := e.set.Files(e.Split)
	if e.Index < len(files) {
		e.file = files[e.Index]
	}
	return e, err
}

// These say why labels cannot be corrected.
var (
	errWatching = refusal(codes.PermissionDenied, "this link is only for watching: to correct labels, ask for a full link")
	errCluster  = refusal(codes.PermissionDenied, "a cluster does not have your folder of images: to correct a label, add a row to %s "+
		"in that folder (its columns are file,label,exclude), and submit the job again", corrections.FileName)
	errReport  = errors.New("a report is only a file: to correct labels, open the run with `coordinator job web RUN`")
	errOver    = refusal(codes.FailedPrecondition, "the page has ended with the training: open the run with `coordinator job web RUN`")
	errNumbers = refusal(codes.FailedPrecondition, "the targets are numbers: change a value in the data set's own table, and train again")
	errUnnamed = refusal(codes.FailedPrecondition, "the examples of this data set have no file names: change the labels in its own files")
)

// mayCorrect returns why the visitor may not write tables of corrections, or nil.
func (v *visit) mayCorrect() error {
	switch {
	case !v.Served():
		return errReport
	case v.Visitor.WatchOnly:
		return errWatching
	case !v.page.Local:
		return errCluster
	case v.Over():
		return errOver
	}
	return nil
}

// needClasses returns errNumbers for a regression job, because a table of corrections cannot change a number.
func needClasses(j *api.JobStatus) error {
	if dataOf(j).Kind().Has(target.Classes) {
		return nil
	}
	return errNumbers
}

// sourceOf returns what a job's file says about its data.
func sourceOf(j *api.JobStatus) (job.Source, error) {
	file, err := job.Parse([]byte(j.JobFile), "the run's job file")
	return file.Data, err
}

// A correctable is the data set of a local run, with the place of its table.
type correctable struct {
	job.Source
	place   corrections.Place
	applied corrections.Record // when the run was trained
}

// correctableOf fails if the next run would read no table.
func correctableOf(j *api.JobStatus) (c correctable, err error) {
	switch c.Source, err = sourceOf(j); {
	case err != nil:
	case needClasses(j) != nil:
		return c, errNumbers
	case c.Dir == "":
		err = errors.New("this data set is built in and has no folder: train on a folder of your own images")
	case objects.IsAddress(c.Dir):
		err = errors.New("this data set is in S3, where the page does not write: train on a copy on this machine")
	default:
		if c.place, err = formats.CorrectionsPath(c.Dir, c.Layout.Corrections); err == nil {
			c.applied, err = corrections.ParseRecord(c.Corrected)
		}
	}
	if err != nil {
		return c, refusal(codes.FailedPrecondition, "%v", err)
	}
	return c, nil
}

// correctionsVersion returns a text that changes with the table of corrections of a job's data set. It is "" if there is
// no table, or if the page may not read the job's folder.
func (v *visit) correctionsVersion(j *api.JobStatus) string {
	if !v.page.Local {
		return ""
	}
	c, err := correctableOf(j)
	if err != nil {
		return ""
	}
	table, err := os.Stat(c.place.Path)
	if err != nil {
		return ""
	}
	return fmt.Sprint(table.Size(), table.ModTime().UnixNano(), v.page.changes.Load())
}

// A review says what the table of corrections has for the cards of a view. It is a part of its own, so
// that a decision does not send the images again.
type review struct {
	Obstacle  string // why the visitor cannot correct labels, or ""
	Table     string // its path; "" if it was not read
	Named     bool   // a run uses the table only with --corrections
	Python    bool   // the data was given in Python
	Rows      int
	Decisions []decision
	Classes   []string // to choose from
	Several   bool     // the chooser takes any number of them
}

// A decision is the state of a card.
type decision struct {
	Example string
	State   string // open, kept, changed, excluded or restored
	Text    string
	Classes string // the Numbers of its labels in the next run, as far as they are known
}

// A tableReading is a table at one time.
type tableReading struct {
	correctable
	table *corrections.Table
	files []string // of the run
}

// review returns nil while the table is read for the first time.
func (v *visit) review(j *api.JobStatus, cards []card, classes []string) *review {
	r, err := &review{Several: !dataOf(j).Kind().Has(target.Ranking)}, cmp.Or(needClasses(j), v.mayCorrect())
	if v.Served() && v.page.Local {
		read, unread := v.page.tables.get(v.ctx, identity(j), v.page.changes.Load(), func(ctx context.Context, old *tableReading) (*tableReading, time.Duration, error) {
			read, err := readTable(ctx, v.page.reader, j, old)
			return read, often, err
		})
		if pending, is := errors.AsType[pendingError](unread); is {
			v.Pending, unread = true, pending.last
			if read == nil && unread == nil {
				return nil
			}
		}
		if unread == nil && slices.ContainsFunc(cards, func(c card) bool { return c.File == "" }) {
			unread = errUnnamed
		}
		err = cmp.Or(err, unread)
		if unread == nil {
			r.Table, r.Named, r.Rows = read.place.Path, read.Layout.Corrections != "", len(read.table.Rows())
			r.Python = formats.IsFromPython(read.Dir)
			r.Decisions = read.decisions(cards, classes)
		}
	}
	if err != nil {
		r.Obstacle = "Labels cannot be corrected here: " + err.Error() + "."
	} else {
		r.Classes = classes
	}
	return r
}

// readTable takes the run's files from old, unless that is nil.
func readTable(ctx context.Context, from runs.Reader, j *api.JobStatus, old *tableReading) (_ *tableReading, err error) {
	var read tableReading
	if read.correctable, err = correctableOf(j); err == nil {
		read.table, err = read.place.Read()
	}
	if old != nil {
		read.files = old.files
	}
	if err == nil && read.files == nil {
		var set *data.Set
		if set, err = runs.SetOf(ctx, runs.Only(ctx, from, j.Job), dataOf(j)); err == nil {
			read.files, err = filesOf(set)
		}
	}
	if err == nil {
		_, _, err = read.table.Follow(ctx, read.files, formats.PhotoFiles(read.Dir))
	}
	return &read, err
}

// filesOf returns the known files of all splits.
func filesOf(set *data.Set) (all []string, _ error) {
	for _, split := range []string{data.Train, data.Val, data.Test} {
		files, err := set.Files(split)
		if err != nil {
			return nil, err
		}
		all = append(all, files...)
	}
	return all, nil
}

func (t *tableReading) decisions(cards []card, classes []string) []decision {
	numbers := make(map[string]int32, len(classes))
	for i, name := range classes {
		numbers[corrections.Class(name)] = int32(i)
	}
	return lists.Map(cards, func(c card) decision {
		d := decision{Example: c.Example, Classes: c.Given.Numbers()}
		row, decided := t.table.Of(c.File)
		_, earlier := t.applied.Of(c.File)
		chosen, known := labelsIn(row.Correction, numbers)
		switch {
		case !decided && earlier:
			d.State, d.Text = "restored", "back to its first label"
		case !decided:
			d.State, d.Text = "open", "not checked"
		case row.Exclude:
			d.State, d.Text = "excluded", "left out"
		case !known || chosen.Numbers() != d.Classes:
			d.State, d.Text, d.Classes = "changed", "changed to "+chosen.Words(), chosen.Numbers()
		case earlier:
			d.State, d.Text = "kept", "corrected before this run"
		default:
			d.State, d.Text = "kept", "label kept"
		}
		return d
	})
}

// labelsIn returns the labels of a row, and whether the run knows all of them. A user may have typed a
// new class.
func labelsIn(row corrections.Correction, numbers map[string]int32) (l labels, known bool) {
	whole := strings.Join(row.Labels, corrections.Separator)
	if class, is := numbers[corrections.Class(whole)]; is { // a class's name may have the separator
		return labels{[]int32{class}, []string{whole}}, true
	}
	for _, name := range row.Labels {
		if class, is := numbers[corrections.Class(name)]; is {
			l.numbers = append(l.numbers, class)
		}
	}
	l.names = row.Labels
	return l, len(l.numbers) == len(l.names)
}
