package jobcmd

import (
	"os"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/evaluate"
	"convoy/internal/evaluate/cautions"
	"convoy/internal/evaluate/runmodel"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/formats/rundir"
	"convoy/internal/lists"
	"convoy/internal/runs"
	"convoy/internal/text"
	"convoy/kernels"
)

func modelCommand(r *remote.Flags) *cobra.Command {
	var out cli.Destination
	var best bool
	c := &cobra.Command{
		Use:   "model JOB|SWEEP|RUN",
		Short: "Save a job's newest or best checkpoint",
		Long: `Downloads the newest recorded checkpoint of a job to a safetensors file, or
copies that of a run. The file includes the model's calibration and its decision
threshold. It appears only once it is complete and checked. With --best it is
the checkpoint of the best epoch so far. Without --overwrite it replaces only an
earlier checkpoint of the same job. For a cluster's job with --folds, the
suspect labels are written beside it.`,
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
	again := result{id: run.ID(), flags: outfile.Given(c)}
	if out.Path != "" {
		again = savedAs(c, run.ID(), out.Path)
	}
	if best {
		again.flags = append(again.flags, "--best")
	}
	if out.Path == "" {
		out.Path = rundir.Model
		if best {
			out.Path = rundir.Best
		}
	}
	step, _ := s.Checkpoint(best)
	file, err := outfile.Claim(c, out.Path, outfile.CheckpointOf(s.GetRecipeHash(), step))
	if err != nil {
		return err
	}
	saved, err := writeModel(c, run, best, file)
	if cutOff(err) && !runs.IsFolder(run.ID()) {
		return again.undelivered(c, err)
	} else if err != nil {
		return err
	}
	s = saved.Status
	if !best {
		if err := besideModel(c, run, s, file); err != nil { // they need the data set, which may be gone
			cli.Warn(c, "the model is saved, but not the labels that may be wrong: "+err.Error())
		}
	}
	var found []cautions.Caution
	if !outfile.IsStream(c, file.Path) {
		if t, err := scoring.Open(file.Path); err == nil { // this machine may lack the memory for it
			found = runmodel.Cautions(c.Context(), run, t, run.ID(), best)
		}
	}
	cli.Warn(c, lists.Map(found, func(caution cautions.Caution) string { return caution.Text })...)
	step, _ = s.Checkpoint(best)
	return out.Print(c, DownloadJSON{s.GetJob(), out.Path, step, s.ModelStep(), saved.SHA256, text.If(saved.Calibrated, out.Path), found}, "%s: step %d of %d, SHA-256 %s", out.Path, step, s.ModelStep(), saved.SHA256)
}

// writeModel writes a run's newest or best checkpoint, with the card that the run's name means.
func writeModel(c *cobra.Command, run runs.Run, best bool, file *outfile.File) (saved evaluate.SavedModel, _ error) {
	err := cli.WithPool(0, func(pool *kernels.Pool) error {
		e := evaluate.Evaluator{Pool: pool, Progress: func(stage, unit string) evaluate.Meter { return progress.Start(c, stage, progress.Unit(unit)) }}
		return file.Fill(func(to *os.File) (err error) {
			saved, err = e.SaveModel(c.Context(), run, best, to, nil)
			return err
		})
	})
	if saved.Warning != "" {
		cli.Warn(c, saved.Warning)
	}
	return saved, err
}

// DownloadJSON is what `job model -o json` prints.
type DownloadJSON struct {
	Job    string `json:"job"`
	File   string `json:"model_file"`
	Step   uint64 `json:"checkpoint_step"`
	Steps  uint64 `json:"steps"`
	SHA256 string `json:"checkpoint_sha256"`

	CalibratedFile string             `json:"calibrated_file,omitempty"` // File, if the model is calibrated
	Cautions       []cautions.Caution `json:"cautions,omitempty"`
}
