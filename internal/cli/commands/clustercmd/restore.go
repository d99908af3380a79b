package clustercmd

import (
	"os"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"convoy/coordinator"
	"convoy/internal/cli"
	"convoy/internal/cluster/backup"
	"convoy/internal/runs/owned"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
)

func clusterRestoreCommand() *cobra.Command {
	var o cli.Output
	var dir string
	var check, noRetention bool
	c := &cobra.Command{
		Use:   "restore FILE --data DIR",
		Short: "Make a new cluster's data folder from a backup",
		Long: `Unpacks a backup into a new or empty data folder. Do this with the same file for
each coordinator of the new cluster, then start them as for any new cluster.
Their number, names and addresses are free. Jobs that were running continue
from their checkpoints, to the same digests.`,
		Example: `  coordinator cluster restore convoy.tar --data /var/lib/convoy
  coordinator cluster restore convoy.tar --check`,
		Args: cli.One("a file that `coordinator cluster backup` wrote"),
		RunE: func(c *cobra.Command, args []string) error {
			if check == (dir != "") {
				return failure.Usagef("give either --data DIR to restore the backup, or --check to only check it")
			}
			if info, err := os.Stat(args[0]); err == nil && info.IsDir() {
				return failure.Usagef("%s is a folder: name a file that `coordinator cluster backup` wrote", args[0])
			}
			if err := owned.CheckFolder(dir); err != nil {
				return err
			}
			f, err := os.Open(args[0])
			if err != nil {
				return failure.Usagef("%w: name a file that `coordinator cluster backup` wrote", err)
			}
			defer func() { _ = f.Close() }() // only read
			var contents backup.Contents
			outcome := "intact"
			if check {
				contents, err = coordinator.CheckBackup(c.Context(), f)
			} else {
				host.PrivateFiles()
				contents, err = coordinator.Restore(c.Context(), f, dir, !noRetention)
				outcome = "restored; restore it for each coordinator, then start them with `coordinator serve`"
			}
			if err != nil {
				return backupError(args[0], err)
			}
			if proto.Size(contents.State.Retention) > 0 {
				cli.Note(c, "the backup has a retention policy, which deletes old jobs once the cluster runs: to keep them, restore with --no-retention")
			}
			return showBackup(c.OutOrStdout(), o, args[0], contents, outcome)
		},
	}
	c.Flags().StringVar(&dir, "data", "", "data folder of a coordinator of the new cluster")
	c.Flags().BoolVar(&check, "check", false, "only check that the file is complete and intact")
	c.Flags().BoolVar(&noRetention, "no-retention", false, "drop the retention policy, so that the new cluster deletes nothing")
	o.Flag(c)
	return c
}
