package jobcmd

import (
	"cmp"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/internal/apitext"
	"convoy/internal/job/query"
	"convoy/internal/lists"
	"convoy/internal/target"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/internal/text/printable"
)

// A column is a heading followed by a cell for each job.
type column []string

func columnOf[J any](heading string, jobs []J, cell func(J) string) column {
	c := column{heading}
	for _, j := range jobs {
		c = append(c, printable.Text(cell(j)))
	}
	return c
}

// hasOther reports whether any job's cell differs from a text.
func (c column) hasOther(than string) bool {
	return slices.ContainsFunc(c[1:], func(cell string) bool { return cell != than })
}

func (c column) abridged(width int) column {
	return append(column{c[0]}, layout.Abridged(c[1:], width)...)
}

func tagsOf(s *api.JobStatus) string { return strings.Join(s.GetTags(), ",") }

// printJobs prints a table of at least one job. The usual columns are followed by the named keys
// and, if automatic is true, by the settings that differ between the jobs.
func printJobs(c *cobra.Command, jobs []*api.JobStatus, named []query.Key, automatic bool) error {
	w := c.OutOrStdout()
	var tests, validations, pooled []*api.Scores
	for _, s := range jobs {
		tests, validations, pooled = append(tests, s.Test()), append(validations, s.Validation), append(pooled, s.Pooled())
	}
	leading := apitext.Leading(slices.Concat(tests, validations, pooled)...)
	heading, key := strings.ToUpper(leading), cmp.Or(lists.Find(target.MetricNames(), func(name string) bool { return apitext.Words(name) == leading }), leading)
	rows := [][]string{{"JOB", "PHASE", "EPOCH", "STEP", "LOSS", heading, "SUBMITTED"}}
	for i, s := range jobs {
		rows = append(rows, []string{
			printable.Text(s.GetJob()), s.GetPhase().Name(), text.Of(s.GetEpoch(), s.GetEpochs()), text.Of(s.GetStep(), s.GetSteps()),
			apitext.TrainLoss(s), apitext.LeadingValue(tests[i], leading), cli.TimeCell(w, s.GetSubmittedUnixNanos()),
		})
	}
	shown := []string{"job", "phase", "epoch", "step", "train_loss", key, "submitted", "tag", "test_" + key, query.Text}
	add := func(more column) {
		shown = append(shown, more[0])
		for i, cell := range more {
			rows[i] = append(rows[i], cell)
		}
	}
	testColumn := slices.Index(rows[0], heading)
	for _, other := range []struct {
		prefix, heading string
		scores          []*api.Scores
	}{{"validation_", "VAL ", validations}, {"pooled_", "POOLED ", pooled}} {
		if more := columnOf(other.prefix+key, other.scores, func(s *api.Scores) string { return apitext.LeadingValue(s, leading) }); more.hasOther("") {
			add(more)
			rows[0][testColumn], rows[0][len(rows[0])-1] = "TEST "+heading, other.heading+heading
		}
	}
	for _, k := range named {
		if !slices.Contains(shown, k.Name) {
			add(columnOf(k.Name, jobs, k.Show))
		}
	}
	var extra []string
	if automatic {
		for _, more := range differingColumns(jobs) {
			if !slices.Contains(shown, more[0]) && more.hasOther("") {
				add(more.abridged(cli.CellRoom(w)))
				extra = append(extra, more[0])
			}
		}
	}
	if tags := columnOf("tags", jobs, tagsOf); tags.hasOther("") {
		add(tags)
	}
	return (&layout.Table{Wrapped: []string{"tags", "notes"}, Optional: optionalColumns(extra, named)}).Print(w, rows)
}

// optionalColumns returns the headings of the columns that a narrow list of jobs may drop, least
// important first. Two of the differing settings matter more than the step. Keys that the user
// named stay.
func optionalColumns(differences []string, named []query.Key) []string {
	n := min(2, len(differences))
	all := slices.Concat([]string{"LOSS"}, differences[:n], []string{"tags", "STEP"}, differences[n:], []string{"SUBMITTED"})
	slices.Reverse(all)
	headings := map[string]string{"train_loss": "LOSS", "tag": "tags", "step": "STEP", "submitted": "SUBMITTED"}
	return slices.DeleteFunc(all, func(heading string) bool {
		return slices.ContainsFunc(named, func(k query.Key) bool { return headings[k.Name] == heading })
	})
}

// differingColumns returns columns for what differs between jobs.
func differingColumns(jobs []*api.JobStatus) (columns []column) {
	if owner := columnOf("owner", jobs, (*api.JobStatus).GetOwner); owner.hasOther(owner[1]) {
		columns = append(columns, owner)
	}
	for _, k := range query.Differing(jobs) {
		columns = append(columns, columnOf(k.Name, jobs, k.Show))
	}
	return columns
}
