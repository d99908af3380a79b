package main

import (
	"bufio"
	"cmp"
	"fmt"
	"slices"
	"strings"
	"unicode/utf8"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/text"
	"convoy/data"
	"convoy/internal/query"
)

// Widths in characters.
const (
	cellWidth     = 32 // of a value that the user did not ask for
	settingsWidth = 48 // of all settings that a list adds by itself
)

// A column is a heading followed by a cell for each job.
type column []string

func columnOf[J any](heading string, jobs []J, cell func(J) string) column {
	c := column{heading}
	for _, j := range jobs {
		c = append(c, data.Printable(cell(j)))
	}
	return c
}

func (c column) width() (n int) {
	for _, cell := range c {
		n = max(n, utf8.RuneCountInString(cell))
	}
	return n + 2 // with the gap
}

// hasOther reports whether any job's cell differs from a text.
func (c column) hasOther(than string) bool {
	return slices.ContainsFunc(c[1:], func(cell string) bool { return cell != than })
}

func (c column) abridged() column { return append(column{c[0]}, text.Abridged(c[1:], cellWidth)...) }

func tagsOf(s *api.JobStatus) string { return strings.Join(s.GetTags(), ",") }

// printJobs prints a table of at least one job. Behind the usual columns come the named keys
// and, if automatic, what differs between the jobs.
func printJobs(c *cobra.Command, jobs []*api.JobStatus, named []query.Key, automatic bool) error {
	rows := [][]string{{"JOB", "PHASE", "EPOCH", "STEP", "LOSS", "ACCURACY", "SUBMITTED"}}
	for _, s := range jobs {
		rows = append(rows, []string{
			data.Printable(s.GetJob()), text.Phase(s.GetPhase()), text.Of(s.GetEpoch(), s.GetEpochs()), text.Of(s.GetStep(), s.GetSteps()),
			text.Loss(s), text.Accuracy(s), text.Local(s.GetSubmittedUnixNanos()),
		})
	}
	shown := []string{"job", "phase", "epoch", "step", "train_loss", "accuracy", "submitted", "tag"}
	add := func(more column) {
		shown = append(shown, more[0])
		for i, cell := range more {
			rows[i] = append(rows[i], cell)
		}
	}
	for _, k := range named {
		if !slices.Contains(shown, k.Name) {
			add(columnOf(k.Name, jobs, k.Show))
		}
	}
	var columns []column
	var hidden []string
	if automatic {
		columns, hidden = differingColumns(jobs, shown)
	}
	for _, more := range append(columns, columnOf("tags", jobs, tagsOf)) {
		if more.hasOther("") {
			add(more)
		}
	}
	w := bufio.NewWriter(c.OutOrStdout())
	err := cmp.Or(table(w, rows), w.Flush())
	if len(hidden) > 0 {
		note(c, fmt.Sprintf("the jobs also differ in %s: choose with --columns, or see `job compare`", strings.Join(hidden, ", ")))
	}
	return err
}

// differingColumns returns columns for what differs between jobs and is not shown yet, and the
// names of the settings for which there is no room.
func differingColumns(jobs []*api.JobStatus, shown []string) (columns []column, hidden []string) {
	if owner := columnOf("owner", jobs, (*api.JobStatus).GetOwner); owner.hasOther(owner[1]) && !slices.Contains(shown, "owner") {
		columns = append(columns, owner.abridged())
	}
	room := settingsWidth
	for _, k := range query.Differing(jobs) {
		if slices.Contains(shown, k.Name) {
			continue
		}
		if room > 0 {
			setting := columnOf(k.Name, jobs, k.Show).abridged()
			if room -= setting.width(); room >= 0 {
				columns = append(columns, setting)
				continue
			}
		}
		hidden = append(hidden, k.Name)
	}
	return columns, hidden
}
