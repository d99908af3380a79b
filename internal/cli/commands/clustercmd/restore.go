package clustercmd

import (
	"os"

	"github.com/spf13/cobra"
	"google.golang.org/protobuf/proto"

	"convoy/coordinator"
	"convoy/internal/cli"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/serving"
	"convoy/internal/cluster/backup"
	"convoy/internal/runs/owned"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
)

// aBackup describes the argument of `cluster restore`.
const aBackup = "a file that `coordinator cluster backup` wrote"

type restoreOptions struct {
	store              string
	check, noRetention bool
	output             cli.Output
}

func restoreCommand() *cobra.Command {
	var o restoreOptions
	c := &cobra.Command{
		Use:   "restore FILE --store DIR",
		Short: "Make a new cluster's data folder from a backup",
		Long: `Unpacks a backup into a new or empty data folder. Do this with the same file for
each coordinator of the new cluster, then start them as for any new cluster.
Their number, names and addresses can differ. Jobs that were running
continue from their checkpoints, to the same digests.`,
		Example: `  coordinator cluster restore convoy.tar --store /var/lib/convoy
  coordinator cluster restore convoy.tar --check`,
		Args: cli.One(aBackup),
		RunE: func(c *cobra.Command, args []string) error { return o.run(c, args[0]) },
	}
	serving.StoreFlag(c.Flags(), &o.store, "", "data folder of a coordinator of the new cluster")
	c.Flags().BoolVar(&o.check, "check", false, "only check that the file is complete and intact")
	c.Flags().BoolVar(&o.noRetention, "no-retention", false, "drop the retention policy, so that the new cluster deletes nothing")
	progress.Flag(c)
	o.output.Flag(c)
	return c
}

func (o restoreOptions) run(c *cobra.Command, path string) error {
	if o.check == (o.store != "") {
		return failure.Usagef("give either --store DIR to restore the backup, or --check to only check it")
	}
	if info, err := os.Stat(path); err == nil && info.IsDir() {
		return failure.Usagef("%s is a folder: name %s", path, aBackup)
	}
	if err := owned.CheckFolder(o.store); err != nil {
		return err
	}
	f, err := os.Open(path)
	if err != nil {
		return failure.Usagef("%w: name %s", err, aBackup)
	}
	defer func() { _ = f.Close() }() // only read
	var contents backup.Contents
	outcome, meter := "intact", progress.Start(c, "reading the backup", progress.Bytes)
	if o.check {
		contents, err = coordinator.CheckBackup(c.Context(), meter.File(f))
	} else {
		host.PrivateFiles()
		contents, err = coordinator.Restore(c.Context(), meter.File(f), o.store, !o.noRetention)
		outcome = "restored; restore it for each coordinator, then start them with `coordinator serve`"
	}
	if meter.Close(); err != nil {
		return backupError(path, err)
	}
	if proto.Size(contents.State.Retention) > 0 {
		cli.Note(c, "the backup has a retention policy, which deletes old jobs once the cluster runs: to keep them, restore with --no-retention")
	}
	return showBackup(c.OutOrStdout(), o.output, path, contents, outcome)
}
