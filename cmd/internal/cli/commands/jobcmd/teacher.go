package jobcmd

import (
	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/evaluate"
	"convoy/internal/numeric/threads"
	"convoy/internal/runs"
)

// withTeacher compares a finished job with its teacher, if it has one. A failure is only a warning.
func withTeacher(c *cobra.Command, from runs.Reader, id string, s *api.JobStatus) *runs.ComparisonJSON {
	meter := progress.NewStages(c)
	j, err := evaluate.CompareStudent(c.Context(), from, id, s, evaluate.StudentOptions{Threads: threads.Cores(), Progress: func(done, total int) {
		meter.Show("comparing with the teacher", "examples", int64(done), int64(total))
	}})
	meter.Close()
	if err != nil {
		cli.Warn(c, evaluate.StudentFailure(id, err))
	}
	return j
}
