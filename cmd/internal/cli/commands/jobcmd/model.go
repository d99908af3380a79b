package jobcmd

import (
	"os"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text/printable"
)

func modelCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	var best bool
	c := &cobra.Command{
		Use:   "model JOB|SWEEP|RUN",
		Short: "Save a job's newest or best checkpoint",
		Long: `Downloads the newest recorded checkpoint of a job to a safetensors file, or
copies that of a run. The file appears only once it is complete and checked.
With --best it is the checkpoint of the best epoch so far. Without --out it
replaces only an earlier checkpoint of the same job. For a cluster's job with
--folds, the calibrated model and the suspect labels are written beside it.`,
		Example: "  coordinator job model lenet-relu-k3v9qa -o model.safetensors",
		Args:    cli.One(remote.ARun),
		RunE: func(c *cobra.Command, args []string) error {
			return r.WithRun(c, args[0], func(run runs.Run) error { return saveModel(c, run, out, best) })
		},
	}
	out.Flag(c, "file to write (default "+rundir.Model+")")
	c.Flags().BoolVar(&best, "best", false, "save the best epoch's checkpoint, by default to "+rundir.Best)
	outfile.Flag(c)
	progress.Flag(c)
	return c
}

func saveModel(c *cobra.Command, run runs.Run, out cli.Destination, best bool) error {
	s, err := run.Status(c.Context())
	if err != nil {
		return err
	}
	kind, again := outfile.Checkpoint, result{id: run.ID(), flags: outfile.Given(c)}
	if out.Path != "" {
		again = savedAs(c, run.ID(), out.Path)
	}
	if best {
		again.flags = append(again.flags, "--best")
	}
	if out.Path == "" {
		step, _ := s.Checkpoint(best)
		out.Path, kind = rundir.Model, outfile.CheckpointOf(s.GetRecipeHash(), step)
		if best {
			out.Path = rundir.Best
		}
	}
	file, err := outfile.Claim(c, out.Path, kind)
	if err != nil {
		return err
	}
	err = file.Fill(func(f *os.File) (err error) {
		s, err = run.WriteModel(c.Context(), best, f)
		return err
	})
	if cutOff(err) && !runs.IsFolder(run.ID()) {
		return again.undelivered(c, err)
	} else if err != nil {
		return err
	}
	calibrated := runs.CalibratedFile(c.Context(), run, best)
	if calibrated == "" && !best {
		if calibrated, err = besideCheckpoint(c, run, s, file); err != nil {
			cli.Warn(c, "the checkpoint is saved, but not all results of its folds: "+err.Error())
		}
	}
	if calibrated != "" {
		cli.Note(c, "a checkpoint has no calibration: the calibrated model is "+printable.Text(calibrated))
	}
	var found []cautions.Caution
	if !outfile.IsStream(c, file.Path) {
		if t, err := scoring.Open(file.Path); err == nil { // this machine may lack the memory for it
			found = runmodel.Cautions(c.Context(), run, t, run.ID(), best)
		}
	}
	cli.Warn(c, lists.Map(found, func(caution cautions.Caution) string { return caution.Text })...)
	step, sum := s.Checkpoint(best)
	return out.Print(c, DownloadJSON{s.GetJob(), out.Path, step, s.ModelStep(), sum, calibrated, found}, "%s: step %d of %d, SHA-256 %s", out.Path, step, s.ModelStep(), sum)
}

// DownloadJSON is what `job model -o json` prints.
type DownloadJSON struct {
	Job    string `json:"job"`
	File   string `json:"model_file"`
	Step   uint64 `json:"checkpoint_step"`
	Steps  uint64 `json:"steps"`
	SHA256 string `json:"checkpoint_sha256"`

	CalibratedFile string             `json:"calibrated_file,omitempty"`
	Cautions       []cautions.Caution `json:"cautions,omitempty"`
}
