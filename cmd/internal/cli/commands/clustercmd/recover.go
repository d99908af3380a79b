package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"strings"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/serving"
	"convoy/internal/coordinator"
	"convoy/internal/system/platform"
	"convoy/ps"
	"convoy/ps/raftnode"
)

func recoverCommand() *cobra.Command {
	var dir string
	var yes bool
	var o cli.Output
	c := &cobra.Command{
		Use:   "recover --store DIR",
		Short: "Continue with one coordinator after a majority is lost",
		Long: `Makes a stopped coordinator the only member of its cluster, given its data
folder. Then start it again and add others. It keeps its jobs, data sets and
checkpoints; data that was stored only on the other coordinators is lost.

Use it only if a majority is permanently lost. If the coordinators still have
their data folders and only their addresses changed, nothing is lost: restart
them with --join and the new address of another one. In a cluster without
tokens, give all the new addresses in --peers instead.`,
		Example: "  coordinator cluster recover --store /var/lib/convoy",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			return coordinator.WithOfflineReplica(dir, func(r *ps.OfflineReplica) error {
				return recoverCluster(c, o, r, dir, yes)
			})
		},
	}
	c.Flags().StringVar(&dir, "store", serving.DefaultStore, "data folder of a coordinator that is stopped")
	c.Flags().BoolVarP(&yes, "yes", "y", false, "recover; without this flag the command only shows what would be lost")
	o.Flag(c)
	return c
}

// RecoveryJSON is what `cluster recover` prints.
type RecoveryJSON struct {
	Cluster   string   `json:"cluster"`
	Replica   string   `json:"replica"`
	Term      uint64   `json:"term"`
	Index     uint64   `json:"log_index"`
	Removed   []string `json:"removed_replicas"`
	Recovered bool     `json:"recovered"`
}

func recoverCluster(c *cobra.Command, o cli.Output, r *ps.OfflineReplica, dir string, yes bool) error {
	j := RecoveryJSON{Cluster: r.ClusterName, Replica: r.ReplicaID, Term: r.LastLogTerm, Index: r.LastLogIndex, Recovered: yes}
	var others []string
	for _, m := range r.Members {
		if m.ID != r.ReplicaID {
			j.Removed, others = append(j.Removed, m.ID), append(others, fmt.Sprintf("%s (%s)", m.ID, m.Address))
		}
	}
	w := c.OutOrStdout()
	if o == cli.JSON {
		w = c.ErrOrStderr()
	}
	tokens := serving.HasKey(dir)
	if err := warnOfRecovery(w, r, others, tokens); err != nil {
		return err
	}
	if !yes {
		err := errors.New("nothing has changed yet: to recover, run `" + platform.Coordinator("cluster", "recover", "--store", dir, "--yes") + "`")
		if o == cli.JSON {
			return errors.Join(err, cli.WriteJSON(c.OutOrStdout(), j))
		}
		return err
	}
	if err := r.ForceNewCluster(dir); err != nil {
		return err
	}
	if tokens {
		return o.Print(c, j, "coordinator %s is the only member: start it with `%s` or its usual command; `coordinator token create --role coordinator` then prints the line that adds others",
			r.ReplicaID, platform.Coordinator("serve", "--store", dir))
	}
	return o.Print(c, j, "coordinator %s is the only member: start it with `coordinator serve`, its usual flags and --raft-listen, without --join and --peers", r.ReplicaID)
}

// warnOfRecovery prints what a data folder has, and what happens to the other members.
func warnOfRecovery(w io.Writer, r *ps.OfflineReplica, others []string, tokens bool) error {
	out := cli.Printer{To: w}
	out.Printf("coordinator %s of cluster %s: its log ends with entry %d of term %d\n", r.ReplicaID, r.ClusterName, r.LastLogIndex, r.LastLogTerm)
	if len(others) > 0 {
		out.Printf(`WARNING: the cluster will continue without %s.
  - Decisions that this coordinator has not received are lost. Recover from the folder whose log ends with the highest term, and then with the highest entry.
  - Delete the other folders. Coordinators that start with them stop if they reach this one, and otherwise form a second cluster with the same jobs.
  - If only the addresses changed, %s instead. Then nothing is lost.
`, strings.Join(others, " and "), raftnode.AddressChangeAdvice(tokens))
	}
	return out.Err
}
