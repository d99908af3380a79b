package jobcmd

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/job"
)

// noLimit is how users read, and may write, a workers.max of 0.
const noLimit = "no limit"

func updateCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	var settings []string
	c := &cobra.Command{
		Use:   "update JOB",
		Short: "Change a job's priority or its maximum of workers",
		Long: `Changes the keys priority and workers.max of a submitted job and its folds. The
job may be queued, running, paused or failed. Its model stays the same.

workers.max=0 removes the limit. A maximum below workers.min lowers that too.
A key with the role user may raise the priority of its own jobs up to 0.`,
		Example: "  coordinator job update lenet-relu-k3v9qa --set priority=5 --set workers.max=2",
		Args:    cli.One(cli.AJob),
		RunE: func(c *cobra.Command, args []string) error {
			update, err := parseUpdate(settings)
			if err != nil {
				return err
			}
			return changeCluster(r, args, func(cl *client.Client) error {
				before, err := cl.Status(c.Context(), args[0])
				if err != nil {
					return err
				}
				s, err := cl.Update(c.Context(), before.GetJob(), update)
				if err != nil {
					return err
				}
				if was, now := workersMin(before), workersMin(s); now < was {
					cli.Note(c, fmt.Sprintf("workers.min is lowered from %d to %d, because it cannot exceed workers.max", was, now))
				}
				limit := fmt.Sprint(s.GetWorkersMax())
				if s.GetWorkersMax() == 0 {
					limit = "0 (" + noLimit + ")"
				}
				return o.Print(c, runs.StatusOf(s), "job %s has priority %d and workers.max %s", s.GetJob(), s.GetPriority(), limit)
			})
		},
	}
	c.Flags().StringArrayVar(&settings, "set", nil, "new value of priority or workers.max, as `key=value`; may be repeated")
	return o.With(c)
}

// parseUpdate reads the values of --set. They follow the rules of a job file.
func parseUpdate(settings []string) (u client.Update, _ error) {
	if len(settings) == 0 {
		return u, failure.Usagef("nothing to update: give --set priority=N, --set workers.max=N, or both")
	}
	file := job.Default()
	for _, setting := range settings {
		key, value, hasValue := strings.Cut(setting, "=")
		key, value = strings.TrimSpace(key), strings.TrimSpace(value)
		switch {
		case key != "priority" && key != "workers.max":
			return u, failure.Usagef("--set %.80q: only priority and workers.max of a submitted job can change. "+
				"Change its tags and notes with `coordinator job tag` and `coordinator job note`. For other keys, cancel the job and submit it again", key)
		case !hasValue || value == "":
			return u, failure.Usagef("--set %s has no value: write %[1]s=N", key)
		case key == "workers.max" && value == noLimit:
			value = "0"
		}
		if err := file.Set(key + "=" + value); err != nil {
			return u, failure.Usagef("--set %w", err)
		}
		if key == "priority" {
			u.Priority = new(int32(file.Priority))
		} else {
			u.WorkersMax = new(uint32(file.Workers.Max))
		}
	}
	return u, nil
}

// workersMin returns a job's workers.min, or 0 if its job file is of a later release and cannot be read.
func workersMin(s *api.JobStatus) int {
	file, err := job.Parse([]byte(s.GetJobFile()), s.GetJob())
	if err != nil {
		return 0
	}
	return file.Workers.Min
}
