package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"time"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/device"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/inputs"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/runs"
	"convoy/internal/runs/verify"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/kernels"
	"convoy/nn"
)

// verifyFlags are the flags of `job verify`.
type verifyFlags struct {
	steps   Steps
	threads int
	device  device.Flag
	data    inputs.DataFlags
	output  cli.Output
}

func verifyCommand(r *remote.Flags) *cobra.Command {
	var f verifyFlags
	c := &cobra.Command{
		Use:   "verify JOB|SWEEP|RUN",
		Short: "Recompute a job's steps and compare them with its ledger",
		Long: `Recomputes the steps of a cluster's job, or of the run in a folder, on this
machine. It compares gradients, losses, counts, hash chains and states with the
ledger, bit for bit. First it checks the chains of the whole ledger. Computing
starts from the newest checkpoint before the first step, or from the initial
weights. Exit code 0 means that all steps agree, 1 that one differs; the output
names the first one.`,
		Example: `  coordinator job verify runs/lenet-relu-1
  coordinator job verify lenet-relu-k3v9qa --steps 100:200 --addr 10.0.0.5:7070`,
		Args: cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			gpu, err := f.device.Open()
			if err != nil {
				return err
			}
			return r.WithRun(c, args[0], func(run runs.Run) error {
				record, err := f.recordOf(c, run)
				if err != nil {
					return err
				}
				return cli.WithPool(f.threads, func(pool *kernels.Pool) error { return f.verify(c, args[0], record, pool, gpu) })
			})
		},
	}
	f.steps.flag(c, "range of steps to verify, from A to B−1 (default all)")
	f.data.Flags(c, "the job's own")
	c.Flags().IntVar(&f.threads, "threads", 0, "number of compute threads (default: one for each core)")
	f.device.Add(c.Flags())
	progress.Flag(c)
	f.output.Flag(c)
	help.Performance.Add(c.Flags(), "threads")
	help.Common(c, "steps", "data", "threads", "addr", "output")
	return c
}

// recordOf opens the record of a run. A set that the flags name replaces its data.
func (f verifyFlags) recordOf(c *cobra.Command, run runs.Run) (verify.Run, error) {
	record, err := run.Record(c.Context())
	if err != nil {
		return record, err
	}
	set, err := f.data.Open(c, record.Recipe, run)
	if err != nil || set == nil {
		return record, err
	}
	if got, want := set.Manifest.Digest().String(), record.Recipe.Data.Manifest; got != want {
		return record, failure.Usagef("data set %s has the manifest %s, but %s was trained on %s: name that data set", set.Manifest.Name, got, platform.Quote(run.ID()), want)
	}
	record.Data = func(context.Context, func(error)) (*data.Set, *core.Lazy, error) { return set, nil, nil }
	return record, nil
}

func (f verifyFlags) verify(c *cobra.Command, name string, run verify.Run, pool *kernels.Pool, gpu nn.Device) error {
	meter := progress.Start(c, "verifying", "steps")
	report, err := run.Verify(c.Context(), verify.Options{
		From: f.steps.From, To: f.steps.To, Pool: pool, Device: gpu, Progress: meter.Count,
		Note: func(text string) { meter.Above(func() { cli.Note(c, text) }) },
	})
	meter.Close()
	if err != nil {
		return fmt.Errorf("verify %s: %w", name, err)
	}
	v := VerdictOf(name, report)
	err = f.output.Show(c, v, v.Print)
	if d := report.First; d != nil {
		return errors.Join(err, fmt.Errorf("step %d of %s differs from its recipe: a machine computed wrongly, or the record was altered; verify it on another machine too", d.Step, name))
	}
	return err
}

// VerdictJSON is what -o json prints.
type VerdictJSON struct {
	Job           string          `json:"job"`
	From          int             `json:"from"`     // first step
	To            int             `json:"to"`       // the step after the last
	Start         int             `json:"start"`    // the state that computing started from
	Verified      bool            `json:"verified"` // all steps agree
	VerifiedSteps int             `json:"verified_steps"`
	Seconds       float64         `json:"seconds"` // of computing
	First         *differenceJSON `json:"first_difference"`
}

type differenceJSON struct {
	Step int `json:"step"`
	fieldJSON
	Others []fieldJSON `json:"others,omitempty"` // fields of the step that differ too
}

type fieldJSON struct {
	Field      string `json:"field"`
	Ledger     string `json:"ledger"`
	Recomputed string `json:"recomputed"`
}

func VerdictOf(name string, r verify.Report) VerdictJSON {
	v := VerdictJSON{
		Job: name, From: r.From, To: r.To, Start: r.Start, Verified: r.First == nil, VerifiedSteps: r.Verified,
		Seconds: r.Took.Round(time.Millisecond).Seconds(),
	}
	if d := r.First; d != nil {
		v.First = &differenceJSON{Step: d.Step, fieldJSON: fieldJSON{d.Name, d.A, d.B}}
		for _, f := range d.Others {
			v.First.Others = append(v.First.Others, fieldJSON{f.Name, f.A, f.B})
		}
	}
	return v
}

func (v VerdictJSON) Print(w io.Writer) error {
	out := cli.Printer{To: w}
	if v.First == nil {
		out.Printf("steps %d to %d verified: %d steps, %.1f s\n", v.From, v.To-1, v.VerifiedSteps, v.Seconds)
		return out.Err
	}
	what := "step"
	if v.First.Step == v.To {
		what = "state" // after the last step
	}
	out.Printf("%s %d differs; of steps %d to %d, %d are verified\n\n", what, v.First.Step, v.From, v.To-1, v.VerifiedSteps)
	rows := [][]string{{"FIELD", "LEDGER", "RECOMPUTED"}}
	for _, f := range append([]fieldJSON{v.First.fieldJSON}, v.First.Others...) {
		rows = append(rows, []string{f.Field, f.Ledger, f.Recomputed})
	}
	out.Table(layout.Table{}, rows)
	return out.Err
}
