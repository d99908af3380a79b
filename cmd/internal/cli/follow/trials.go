package follow

import (
	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/apitext"
	"convoy/internal/lists"
)

// Trials is the progress of a sweep, on stderr. A file or a pipe gets a line for each result. A
// terminal shows only the newest one, because the sweep's table follows.
type Trials struct {
	progress.None // a sweep has no single status to show

	command *cobra.Command
	sweep   *api.SweepRecord
	meter   *progress.Stages
	ended   int
}

// NewTrials returns Trials that show nothing yet.
func NewTrials(c *cobra.Command, sweep *api.SweepRecord) *Trials {
	ended := lists.Where(sweep.GetTrials(), func(t *api.Trial) bool { return t.GetOutcome().Ended() })
	return &Trials{command: c, sweep: sweep, meter: progress.NewStages(c), ended: len(ended)}
}

// Evaluated shows a trial's new result. It ignores write errors, like a progress.Meter.
func (t *Trials) Evaluated(number int, trial *api.Trial) {
	line := trialLine(t.sweep, number, trial)
	if progress.Redraws(t.command.ErrOrStderr()) {
		t.draw(line)
	} else {
		progress.Printf(t.command, "%s\n", line)
	}
}

// Ended counts a trial that has ended, and shows its outcome on a terminal.
func (t *Trials) Ended(number int, trial *api.Trial) {
	t.ended++
	if progress.Redraws(t.command.ErrOrStderr()) {
		t.draw(trialLine(t.sweep, number, trial) + "  " + apitext.Outcome(trial))
	}
}

// draw shows a line as a new stage, so the meter estimates no time: trials differ in length.
func (t *Trials) draw(line string) {
	t.meter.Show(line, "ended", int64(t.ended), int64(len(t.sweep.GetTrials())))
}

// Interrupt erases the line until the next result, and calls print.
func (t *Trials) Interrupt(print func()) {
	t.meter.Close()
	print()
}

// Close erases the line.
func (t *Trials) Close() error {
	t.meter.Close()
	return nil
}
