package main

import (
	"fmt"
	"io"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/text"
)

func jobCommand() *cobra.Command {
	var r remote
	c := cli.Group("job", "Submit, follow and control jobs of a cluster",
		`These commands talk to the coordinators of a cluster (see `+"`coordinator serve`"+`).
Name any of them: the others forward calls to the leader.`,
		jobSubmitCommand(&r), jobListCommand(&r), jobStatusCommand(&r), jobWatchCommand(&r), jobLogsCommand(&r),
		jobCompareCommand(&r), jobTagCommand(&r), jobNoteCommand(&r),
		jobUsageCommand(&r), jobDeleteCommand(&r),
		jobPauseCommand(&r), jobResumeCommand(&r), jobCancelCommand(&r), jobModelCommand(&r), jobHistoryCommand(&r), jobLedgerCommand(&r), jobVerifyCommand(&r), jobDiffCommand(&r), jobPlotCommand(&r))
	c.AddCommand(jobSweepCommand(&r), jobWebCommand(&r), jobReportCommand(&r))
	r.flags(c, client.DefaultTimeout)
	explainFolders(c)
	return c
}

// showPhase prints the result of a command that changes a job's phase.
func showPhase(w io.Writer, o output, s *api.JobStatus, err error) error {
	switch {
	case err != nil:
		return err
	case o == jsonOutput:
		return writeJSON(w, statusOf(s))
	}
	return printPhase(w, s)
}

func printPhase(w io.Writer, s *api.JobStatus) error {
	why := ""
	if s.GetPhase() == api.Phase_PHASE_QUEUED && s.GetReason() != "" {
		why = ", " + s.GetReason()
	}
	_, err := fmt.Fprintf(w, "job %s is %s at step %d of %d%s\n", s.GetJob(), text.Phase(s.GetPhase()), s.GetStep(), s.GetSteps(), why)
	return err
}
