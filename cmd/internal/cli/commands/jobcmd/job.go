// Package jobcmd implements the commands of `coordinator job`.
package jobcmd

import (
	"errors"
	"fmt"
	"slices"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/runs"
	"convoy/internal/system/platform"
)

func Command() *cobra.Command {
	var r remote.Flags
	c := cli.Group("job", "Submit, follow and control jobs of a cluster",
		`These commands submit jobs to a cluster, follow them and show their results.
Read-only commands also take the folder of a run (RUN), without a cluster.

A JOB is given by its ID, a prefix of the ID, or its name. A SWEEP is given by
its ID or its folder. It selects the winning trial, or all trials in commands
that list jobs.

--addr may name any coordinator of the cluster (see `+"`coordinator serve`"+`): it
forwards calls to the leader.`)
	help.AddCommands(c, "Run", jobSubmitCommand(&r), jobSweepCommand(&r), watchCommand(&r), updateCommand(&r), pauseCommand(&r), resumeCommand(&r), cancelCommand(&r))
	help.AddCommands(c, "Result", listCommand(&r), statusCommand(&r), modelCommand(&r), webCommand(&r),
		historyCommand(&r), plotCommand(&r), compareCommand(&r), reportCommand(&r))
	help.AddCommands(c, "Housekeeping", tagCommand(&r), noteCommand(&r), remote.JobUsageCommand(&r), deleteCommand(&r))
	help.AddCommands(c, "Audit", logsCommand(&r), ledgerCommand(&r), verifyCommand(&r), diffCommand(&r))
	help.Common(c)
	r.Flags(c, client.DefaultTimeout)
	return c
}

// changeCluster is r.With for a command that changes jobs or sweeps. Related commands accept
// folders, so a folder gets a specific error here. The usual advice to start a coordinator would
// mislead.
func changeCluster(r *remote.Flags, names []string, do func(*client.Client) error) error {
	err := r.With(do)
	if i := slices.IndexFunc(names, runs.IsFolder); i >= 0 && runs.NotInCluster(err) {
		return errors.Join(fmt.Errorf("%s is a folder, but this command is for a cluster: `%s` shows the runs in it",
			platform.Quote(names[i]), platform.Coordinator("job", "list", platform.Operand(names[i]))), err)
	}
	return err
}
