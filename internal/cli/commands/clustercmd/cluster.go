// Package clustercmd has the commands of `coordinator cluster`.
package clustercmd

import (
	"context"
	"fmt"
	"io"
	"slices"
	"time"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
	"convoy/internal/system/failure"
)

func Command() *cobra.Command {
	var r remote.Flags
	c := cli.Group("cluster", "Show a cluster and change its coordinators",
		`These commands show the coordinators and workers of a cluster, and add and
remove coordinators while jobs run. To replace a coordinator, add the new one,
wait until it votes, and remove the old one.`,
		clusterStatusCommand(&r), clusterAddCommand(&r), clusterRemoveCommand(&r), clusterTransferCommand(&r), clusterRecoverCommand(), clusterRetentionCommand(&r),
		clusterBackupCommand(&r), clusterRestoreCommand())
	r.Flags(c, client.DefaultTimeout)
	return c
}

// lookEvery is how often a command that waits polls the cluster.
const lookEvery = 200 * time.Millisecond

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
	for pause := time.NewTicker(lookEvery); ; {
		s, err := cl.Cluster(ctx)
		if err != nil || wanted(s) {
			pause.Stop()
			return s, err
		}
		select {
		case <-pause.C:
		case <-ctx.Done():
			pause.Stop()
			return nil, failure.Interruptedf("interrupted: the cluster continues with it; see `coordinator cluster status`")
		}
	}
}

// showCluster prints the result of a command that changes the cluster.
func showCluster(w io.Writer, o cli.Output, s *api.ClusterStatus, err error, sentence func() string) error {
	switch {
	case err != nil:
		return err
	case o == cli.JsonOutput:
		return cli.WriteJSON(w, clusterOf(s))
	}
	_, err = fmt.Fprintln(w, sentence())
	return err
}
