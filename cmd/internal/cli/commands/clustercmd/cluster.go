// Package clustercmd implements the commands that administer a cluster: `cluster`, `keys`, `token`,
// `login` and `logout`.
//
// `cluster up` starts its processes with package internal/lab/local.
package clustercmd

import (
	"context"
	"fmt"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/system/failure"
	"convoy/internal/system/sleep"
)

// Command returns `coordinator cluster`.
func Command() *cobra.Command {
	var r remote.Flags
	c := cli.Group("cluster", "Show a cluster, change its coordinators, or try one",
		`These commands show the coordinators and workers of a cluster, and add and
remove coordinators while jobs run. To replace a coordinator, add the new one,
wait until it is a Raft voter, and remove the old one. `+"`up`"+` starts a whole
cluster on this machine.`)
	up, restore, recovery := upCommand(&r), restoreCommand(), recoverCommand()
	help.AddCommands(c, "Everyday", up, statusCommand(&r), drainCommand(&r), undrainCommand(&r))
	help.AddCommands(c, "Membership", addCommand(&r), removeCommand(&r), transferCommand(&r), EvictCommand(&r))
	help.AddCommands(c, "Storage and recovery", retentionCommand(&r), backupCommand(&r), restore, recovery)
	help.Common(c)
	r.Flags(c, client.DefaultTimeout)
	help.Hide(up, "timeout", "tls")
	help.Hide(restore, "addr", "timeout", "tls")
	help.Hide(recovery, "addr", "timeout", "tls")
	return c
}

// pollEvery is how often a command that waits polls the cluster.
const pollEvery = 200 * time.Millisecond

// stage returns a coordinator's stage: joining, ready or voter; "" if it is not a member.
func stage(s *api.ClusterStatus, id string) string {
	for _, r := range s.GetReplicas() {
		if r.GetId() == id {
			return r.GetStage()
		}
	}
	return ""
}

// voting says how many coordinators may fail.
func voting(s *api.ClusterStatus) string {
	voters := slices.DeleteFunc(slices.Clone(s.GetReplicas()), func(r *api.ReplicaStatus) bool { return r.GetStage() != "voter" })
	switch len(voters) {
	case 1:
		return ": one coordinator votes, so committed steps are as durable as its disk"
	case 2:
		return ": two coordinators vote, so the loss of either stops the jobs until it is back"
	}
	return fmt.Sprintf(": %d coordinators vote, and %d of them may fail", len(voters), (len(voters)-1)/2)
}

// until polls the cluster until wanted returns true.
func until(ctx context.Context, cl *client.Client, wanted func(*api.ClusterStatus) bool) (*api.ClusterStatus, error) {
	for {
		s, err := cl.Cluster(ctx)
		if err != nil || wanted(s) {
			return s, err
		}
		if !sleep.For(ctx, pollEvery) {
			return nil, failure.Interruptedf("interrupted: the cluster continues the change; see `coordinator cluster status`")
		}
	}
}
