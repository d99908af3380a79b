package jobcmd

import (
	"os"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/cli/remote"
	"convoy/internal/runs/rundir"
)

func jobModelCommand(r *remote.Flags) *cobra.Command {
	var out string
	var best bool
	var o cli.Output
	c := &cobra.Command{
		Use:   "model JOB",
		Short: "Download a job's newest or best checkpoint",
		Long: `Downloads the newest recorded checkpoint of a job to a safetensors file. The
file appears only once it is complete and its SHA-256 is right. With --best it
is the checkpoint of the best epoch so far. Without --out it replaces only an
earlier checkpoint of the same job.`,
		Example: "  coordinator job model lenet-relu-k3v9qa --out model.safetensors",
		Args:    cli.One(cli.AJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.With(func(cl *client.Client) error {
				if best && !c.Flags().Changed("out") {
					out = rundir.Best
				}
				s, err := downloadModel(c, cl, args[0], out, best)
				if err != nil {
					return err
				}
				step, sum := s.Checkpoint(best)
				return o.Print(c, DownloadJSON{s.GetJob(), out, step, s.GetSteps(), sum}, "%s: step %d of %d, SHA-256 %s", out, step, s.GetSteps(), sum)
			})
		},
	}
	c.Flags().StringVar(&out, "out", rundir.Model, "file to write")
	c.Flags().BoolVar(&best, "best", false, "the best epoch's checkpoint, by default to "+rundir.Best)
	outfile.Flag(c)
	o.Flag(c)
	return c
}

func downloadModel(c *cobra.Command, cl *client.Client, job, path string, best bool) (*api.JobStatus, error) {
	s, err := cl.Status(c.Context(), job)
	if err != nil {
		return nil, err
	}
	kind := outfile.Checkpoint
	if !c.Flags().Changed("out") {
		step, _ := s.Checkpoint(best)
		kind = outfile.CheckpointOf(s.GetRecipeHash(), step)
	}
	file, err := outfile.Claim(c, path, kind)
	if err != nil {
		return nil, err
	}
	err = file.Fill(func(f *os.File) (err error) {
		s, err = cl.WriteModel(c.Context(), s.GetJob(), best, f)
		return err
	})
	return s, err
}

type DownloadJSON struct {
	Job    string `json:"job"`
	File   string `json:"model_file"`
	Step   uint64 `json:"checkpoint_step"`
	Steps  uint64 `json:"steps"`
	SHA256 string `json:"checkpoint_sha256"`
}
