package jobcmd

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cli"
	"convoy/internal/cli/inputs"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/inspect"
	"convoy/internal/runs/verify"
	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/kernels"
)

// verifyFlags are the flags of `job verify`.
type verifyFlags struct {
	steps   Steps
	threads int
	data    inputs.DataFlags
	output  cli.Output
}

func jobVerifyCommand(r *remote.Flags) *cobra.Command {
	var f verifyFlags
	c := &cobra.Command{
		Use:   "verify JOB|RUN",
		Short: "Recompute a job's steps and compare them with its ledger",
		Long: `Recomputes the steps of a cluster's job, or of the run in a folder, on this
machine. It compares gradients, losses, counts, chains and states with the
ledger, bit by bit. First it checks the chains of the whole ledger. Computing
starts from the newest checkpoint before the first step, or from state 0. Exit
code 0 means that all steps agree, 1 that one differs; the output names the
first one.`,
		Example: `  coordinator job verify runs/lenet-relu-1
  coordinator job verify lenet-relu-k3v9qa --steps 100:200 --addr 10.0.0.5:7070`,
		Args: cli.One("the id that submit printed (see `coordinator job list`), or a run's folder"),
		RunE: func(c *cobra.Command, args []string) error {
			set, err := f.data.Open(c)
			if err != nil {
				return err
			}
			return cli.WithPool(f.threads, func(pool *kernels.Pool) error {
				return runOf(c, r, args[0], set, func(run verify.Run) error {
					return f.verify(c, args[0], run, pool)
				})
			})
		},
	}
	f.steps.flag(c, "steps to verify, from A to B−1 (default all)")
	f.data.Flags(c, "the job's own")
	c.Flags().IntVar(&f.threads, "threads", 0, "threads (default: one for each core)")
	f.output.Flag(c)
	return c
}

// runOf calls do with a run's folder or a cluster's job. set replaces its data, unless it is
// nil.
func runOf(c *cobra.Command, r *remote.Flags, name string, set *data.Set, do func(verify.Run) error) error {
	find := func(c *cobra.Command, name string, do func(verify.Run) error) error { return jobRun(c, r, name, do) }
	if cli.OnDisk(name) {
		find = func(c *cobra.Command, name string, do func(verify.Run) error) error {
			run, err := folderRun(c, name)
			if err != nil {
				return failure.Usage(err)
			}
			return do(run)
		}
	}
	return find(c, name, func(run verify.Run) error {
		if set != nil {
			if got := set.Manifest.Digest().String(); got != run.Recipe.Data.Manifest {
				return failure.Usagef("data set %s has the manifest %s, but %s was trained on %s: name that data set", set.Manifest.Name, got, name, run.Recipe.Data.Manifest)
			}
			run.Data = func(context.Context, func(error)) (*data.Set, *data.Lazy, error) { return set, nil, nil }
		}
		return do(run)
	})
}

// folderRun opens the run in a folder.
func folderRun(c *cobra.Command, name string) (verify.Run, error) {
	rec, err := inspect.OpenRecord(name)
	if err != nil {
		return verify.Run{}, err
	}
	canonical, err := rec.Recipe()
	if err == nil && len(canonical) == 0 {
		err = fmt.Errorf("%s has neither a checkpoint nor the job file: name the folder of the run", name)
	}
	if err != nil {
		return verify.Run{}, err
	}
	recipe, err := job.ParseRecipe(canonical)
	if err != nil {
		return verify.Run{}, fmt.Errorf("%s: %w", name, err)
	}
	run := verify.Run{
		Recipe: recipe, Rows: rec.Rows(), Digests: map[int]digest.Sum{},
		Data: func(life context.Context, fail func(error)) (*data.Set, *data.Lazy, error) {
			return rec.Data(life, recipe, fail)
		},
		Start: func(context.Context) (*data.Set, error) { return rec.Start(recipe.Stored()) },
	}
	states, err := rec.States()
	if err != nil {
		cli.Note(c, err.Error())
	}
	for path, about := range states {
		run.Digests[about.Step] = about.Digest
		run.States = append(run.States, verify.State{
			Step: about.Step, File: func(context.Context) (string, error) { return path, nil },
		})
	}
	return run, nil
}

// jobRun opens a cluster's job. It downloads a checkpoint only if it is needed.
func jobRun(c *cobra.Command, r *remote.Flags, name string, do func(verify.Run) error) error {
	return r.With(func(cl *client.Client) (err error) {
		s, err := cl.Status(c.Context(), name)
		if err != nil {
			return err
		}
		recipe, err := job.ParseRecipe([]byte(s.GetRecipe()))
		if err != nil {
			return fmt.Errorf("job %s: %w", name, err)
		}
		dir, err := os.MkdirTemp("", "convoy-verify-")
		if err != nil {
			return fmt.Errorf("folder for the checkpoint: %w: set TMPDIR to one that can be written", err)
		}
		defer func() { err = errors.Join(err, os.RemoveAll(dir)) }()
		run := verify.Run{Recipe: recipe, Rows: cl.Rows(c.Context(), name, 0), Digests: map[int]digest.Sum{}}
		if sum, err := digest.Parse(s.GetDigest()); err == nil {
			run.Digests[int(s.GetDigestStep())] = sum
		}
		for _, step := range KeptSteps(s, recipe.Sequence()) {
			run.States = append(run.States, verify.State{Step: step, File: func(ctx context.Context) (string, error) {
				path := filepath.Join(dir, "state.safetensors")
				return path, cl.Checkpoint(ctx, name, step, path)
			}})
		}
		sets := client.Sets{Replicas: cl.Connections, Trouble: func(err error) { cli.Note(c, "a shard could not be fetched, trying again: "+err.Error()) }}
		run.Data = func(life context.Context, _ func(error)) (*data.Set, *data.Lazy, error) {
			return sets.Open(life, life, recipe)
		}
		run.Start = func(ctx context.Context) (*data.Set, error) { return sets.Start(ctx, recipe.Stored()) }
		return do(run)
	})
}

// KeptSteps returns the steps whose checkpoints the coordinators keep: the newest ones, as
// many as the job file says, and the best.
func KeptSteps(s *api.JobStatus, seq job.Sequence) (steps []int) {
	newest := int(s.GetCheckpointStep())
	file, err := job.Parse([]byte(s.GetJobFile()), "job file")
	if err != nil {
		file.Checkpoint = job.Default().Checkpoint
	}
	for t := newest; t > 0 && len(steps) < file.Checkpoint.Keep; t-- {
		if t == newest || seq.CheckpointDue(file.Checkpoint.Every, t) {
			steps = append(steps, t)
		}
	}
	if best := int(s.GetBest().GetStep()); best > 0 && !slices.Contains(steps, best) {
		steps = append(steps, best)
	}
	return steps
}

func (f verifyFlags) verify(c *cobra.Command, name string, run verify.Run, pool *kernels.Pool) error {
	shown := progress.NewSteps(c.ErrOrStderr())
	report, err := run.Verify(c.Context(), verify.Options{
		From: f.steps.from, To: f.steps.to, Pool: pool, Progress: shown.Show,
		Note: func(text string) { cli.Note(c, text) },
	})
	shown.Clear()
	if err != nil {
		return fmt.Errorf("verify %s: %w", name, err)
	}
	v := VerdictOf(name, report)
	if f.output == cli.JsonOutput {
		err = cli.WriteJSON(c.OutOrStdout(), v)
	} else {
		err = v.Print(c.OutOrStdout())
	}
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
	if v.First == nil {
		_, err := fmt.Fprintf(w, "steps %d to %d verified: %d steps, %.1f s\n", v.From, v.To-1, v.VerifiedSteps, v.Seconds)
		return err
	}
	what := "step"
	if v.First.Step == v.To {
		what = "state" // after the last step
	}
	if _, err := fmt.Fprintf(w, "%s %d differs; of steps %d to %d, %d are verified\n\n", what, v.First.Step, v.From, v.To-1, v.VerifiedSteps); err != nil {
		return err
	}
	rows := [][]string{{"FIELD", "LEDGER", "RECOMPUTED"}}
	for _, f := range append([]fieldJSON{v.First.fieldJSON}, v.First.Others...) {
		rows = append(rows, []string{f.Field, f.Ledger, f.Recomputed})
	}
	return cli.Table(w, rows)
}
