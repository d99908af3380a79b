package main

import (
	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/rundir"
)

func jobModelCommand(r *remote) *cobra.Command {
	var out string
	var best bool
	var o output
	c := &cobra.Command{
		Use:   "model JOB",
		Short: "Download a job's newest or best checkpoint",
		Long: `Downloads the newest recorded checkpoint of a job to a safetensors file. The
file appears only once it is complete and its SHA-256 is right. With --best it
is the checkpoint of the best epoch so far.`,
		Example: "  coordinator job model lenet-relu-k3v9qa --out model.safetensors",
		Args:    one(aJob),
		RunE: func(c *cobra.Command, args []string) error {
			return r.with(func(cl *client.Client) error {
				download := cl.Model
				if best {
					download = cl.BestModel
					if !c.Flags().Changed("out") {
						out = rundir.Best
					}
				}
				s, err := download(c.Context(), args[0], out)
				if err != nil {
					return err
				}
				step, sum := s.Checkpoint(best)
				return o.print(c, downloadJSON{s.GetJob(), out, step, s.GetSteps(), sum}, "%s: step %d of %d, SHA-256 %s", out, step, s.GetSteps(), sum)
			})
		},
	}
	c.Flags().StringVar(&out, "out", "model.safetensors", "file to write")
	c.Flags().BoolVar(&best, "best", false, "the best epoch's checkpoint, by default to "+rundir.Best)
	o.flag(c)
	return c
}

type downloadJSON struct {
	Job    string `json:"job"`
	File   string `json:"model_file"`
	Step   uint64 `json:"checkpoint_step"`
	Steps  uint64 `json:"steps"`
	SHA256 string `json:"checkpoint_sha256"`
}
