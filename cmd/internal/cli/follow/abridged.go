package follow

import (
	"cmp"
	"io"
	"slices"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/internal/apitext"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

// wholeEpochs is the length up to which a table is printed whole.
const wholeEpochs = 6

// PrintAbridged is PrintHistory for a person who has watched the run in dir. Of a long table it
// prints the first, the best and the last epoch, and the command for all. best is nil if the job
// keeps no best checkpoint.
func PrintAbridged(w io.Writer, history []runs.EpochJSON, best *runs.BestJSON, dir string, deciding ...string) error {
	all := withoutEmptyColumns(historyRows(history, deciding))
	if len(history) <= wholeEpochs {
		return cli.Table(w, all)
	}
	epoch, by := bestEpoch(history, best, deciding)
	gap := slices.Repeat([]string{" "}, len(all[0])) // an empty cell would say that a figure is missing
	gap[0] = "…"
	rows, skipping := [][]string{all[0]}, false
	for i, e := range history {
		shown := i == 0 || i == len(history)-1 || e.Epoch == epoch
		if shown {
			rows = append(rows, all[1+i])
		} else if !skipping {
			rows = append(rows, gap)
		}
		skipping = !shown
	}
	if err := cli.Table(w, rows); err != nil {
		return err
	}
	return layout.Printf(w, "Best %s: epoch %d. All epochs: `%s`\n", by, epoch, platform.Coordinator("job", "history", platform.Operand(dir)))
}

// bestEpoch returns the epoch of the best checkpoint, and names the figure that has chosen it. Without
// that checkpoint it compares the evaluations, or else the training loss.
func bestEpoch(history []runs.EpochJSON, kept *runs.BestJSON, deciding []string) (epoch int, by string) {
	last := history[len(history)-1]
	metric := cmp.Or(cmp.Or(deciding...), last.Deciding().Leading())
	by = api.SplitOf(last.Validation()) + " " + apitext.Words(metric)
	if kept != nil {
		return int(kept.Epoch), by
	}
	if best := runs.Best(&api.JobStatus{}, history, metric); best != nil {
		if best.Deciding().Gain(last.Deciding(), metric) == 0 { // an earlier epoch would suggest a decline
			return last.Epoch, by
		}
		return int(best.Epoch), by
	}
	lowest := slices.MinFunc(history, func(a, b runs.EpochJSON) int { return cmp.Compare(a.TrainLoss, b.TrainLoss) })
	return lowest.Epoch, "training loss"
}

// withoutEmptyColumns drops the columns that have only a heading, as TOP-5 has with few classes.
func withoutEmptyColumns(rows [][]string) [][]string {
	for i := len(rows[0]) - 1; i >= 0 && len(rows) > 1; i-- {
		if !slices.ContainsFunc(rows[1:], func(row []string) bool { return row[i] != "" }) {
			rows = lists.Map(rows, func(row []string) []string { return slices.Delete(row, i, i+1) })
		}
	}
	return rows
}
