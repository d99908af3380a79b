package clustercmd

import (
	"cmp"
	"errors"
	"fmt"
	"io"
	"os"
	"slices"

	"github.com/spf13/cobra"

	"convoy/api"
	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/progress"
	"convoy/cmd/internal/cli/remote"
	"convoy/digest"
	"convoy/internal/cluster/backup"
	"convoy/internal/coordinator"
	"convoy/internal/lists"
	"convoy/internal/runs/protected"
	"convoy/internal/system/failure"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func backupCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "backup FILE",
		Short: "Back up a cluster's jobs, models and data sets to one file",
		Long: `Writes the jobs of a running cluster to a tar file, with their ledgers, logs,
newest and best checkpoints, and data sets. Jobs continue meanwhile. FILE
appears, or replaces an earlier backup, only after the whole backup has been
checked. Restore it with ` + "`coordinator cluster restore`" + `.

The backup has the records of tokens, people and revoked keys, but no private
key. Logins survive a restore only with a copy of the authority's folder: that
of --authority, or else the folder authority in the founder's --store.`,
		Example: "  coordinator cluster backup convoy.tar",
		Args:    cli.One("a file such as convoy.tar"),
		RunE: func(c *cobra.Command, args []string) error {
			if args[0] == "-" {
				return failure.Usagef("- is not a regular file: name one, such as convoy.tar, or /dev/stdout")
			}
			file, err := outfile.Claim(c, args[0], outfile.Backup)
			if err != nil {
				return err
			}
			return r.WithProgress(c, func(cl *client.Client) error {
				contents, err := saveBackup(c, cl, file)
				if err != nil {
					return backupError(args[0], err)
				}
				if contents.ProtocolsShareOnePort {
					cli.Note(c, "logins and workers' keys survive a restore only if you also keep a copy of the authority: "+whereAuthority)
				}
				return showBackup(c.OutOrStdout(), o, args[0], contents, "written")
			})
		},
	}
	outfile.Flag(c)
	progress.Flag(c)
	o.Flag(c)
	return c
}

// saveBackup downloads a backup and checks it before it puts the file in its place.
func saveBackup(c *cobra.Command, cl *client.Client, file *outfile.File) (contents backup.Metadata, err error) {
	err = file.Fill(func(f *os.File) error {
		if err := cl.Backup(c.Context(), f); err != nil {
			return err
		}
		if _, err := f.Seek(0, io.SeekStart); err != nil {
			return err
		}
		meter := progress.Start(c, "checking the backup", progress.Bytes)
		defer meter.Close()
		contents, err = coordinator.CheckBackup(c.Context(), meter.File(f))
		return err
	})
	return contents, err
}

func backupError(path string, err error) error {
	switch {
	case errors.As(err, new(backup.UnusableBackupError)):
		return failure.Usagef("%s: %w", path, err)
	case platform.Full(err):
		return fmt.Errorf("%w: free that disk, or choose another one", err)
	}
	return err
}

// BackupJSON is what `cluster backup` and `cluster restore` print.
type BackupJSON struct {
	File string `json:"file"`
	backup.Head
	Jobs       int `json:"job_count"`
	Unfinished int `json:"unfinished_job_count"`
	Sweeps     int `json:"sweep_count"`
	Sets       int `json:"data_set_count"`
}

func showBackup(w io.Writer, o cli.Output, path string, c backup.Metadata, outcome string) error {
	sets := lists.Where(backup.DatasetManifestsToBackUp(c.FSMState), func(sum digest.Sum) bool { // the result of folds is a part of its job
		name := sum.String()
		return !slices.ContainsFunc(c.FSMState.Jobs, func(j *api.JobRecord) bool { return j.CrossValidation.GetManifest() == name })
	})
	b := BackupJSON{File: path, Head: c.Head, Jobs: len(c.FSMState.Jobs), Sweeps: len(c.FSMState.Sweeps), Sets: len(sets)}
	for _, j := range c.FSMState.Jobs {
		if !j.Phase.Ended() {
			b.Unfinished++
		}
	}
	if o == cli.JSON {
		return cli.WriteJSON(w, b)
	}
	return layout.Pairs(w, [][]string{
		{"backup", path + ": " + outcome},
		{"cluster", c.ClusterName + ", " + text.Local(c.StartedAt.UnixNano())},
		{"jobs", fmt.Sprintf("%d (%d unfinished)", b.Jobs, b.Unfinished)},
		{"sweeps", fmt.Sprint(b.Sweeps)},
		{"data sets", fmt.Sprint(b.Sets)},
	})
}

// aBackup describes the argument of `cluster restore`.
const aBackup = "a file that `coordinator cluster backup` wrote"

// composeRestore says how to restore a backup from standard input, as the user of each coordinator and into its volume.
const composeRestore = "this does not restore Compose's cluster, whose coordinators do not read %s: for that, delete its jobs and keys with " +
	"`docker compose down --volumes`, and run `docker compose run --rm --no-deps -T c1 cluster restore /dev/stdin --store /data <%s` for c1, c2 and c3"

type restoreOptions struct {
	store              string
	check, noRetention bool
	output             cli.Output
}

func restoreCommand() *cobra.Command {
	var o restoreOptions
	c := &cobra.Command{
		Use:   "restore FILE --store DIR",
		Short: "Restore a backup into the data folder of a new cluster",
		Long: `Unpacks a backup into a new or empty data folder. It then prints the command that
starts the new cluster. With tokens, restore the file once, and let the other
coordinators join. With --peers, restore the same file for each coordinator.
Their number, names and addresses can differ from the old cluster's. Jobs that
were running continue from their checkpoints and produce the same models. The
retention policy is suspended until you confirm it with cluster retention.`,
		Example: `  coordinator cluster restore convoy.tar --store /var/lib/convoy
  coordinator cluster restore convoy.tar --check`,
		Args: cli.One(aBackup),
		RunE: func(c *cobra.Command, args []string) error { return o.run(c, args[0]) },
	}
	c.Flags().StringVar(&o.store, "store", "", "data folder of a coordinator of the new cluster")
	c.Flags().BoolVar(&o.check, "check", false, "only check that the file is complete and intact")
	c.Flags().BoolVar(&o.noRetention, "no-retention", false, "drop the retention policy, instead of suspending it")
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
	if err := cmp.Or(outfile.CheckKept(c, o.store), protected.CheckFolder(o.store)); err != nil {
		return err
	}
	if !o.check && outfile.InComposeClient(c) { // a coordinator on the host may still use that folder
		cli.Warn(c, fmt.Sprintf(composeRestore, platform.Quote(o.store), platform.Quote(path)))
	}
	f, err := os.Open(path)
	if err != nil {
		return failure.Usagef("%w: name %s", err, aBackup)
	}
	defer func() { _ = f.Close() }() // only read
	var contents backup.Metadata
	outcome, meter := "intact", progress.Start(c, "reading the backup", progress.Bytes)
	if o.check {
		contents, err = coordinator.CheckBackup(c.Context(), meter.File(f))
	} else {
		host.PrivateFiles()
		contents, err = coordinator.RestoreBackup(c.Context(), meter.File(f), o.store, !o.noRetention)
		outcome = "restored"
	}
	if meter.Close(); err != nil {
		return backupError(path, err)
	}
	noteSuspended(c, contents.FSMState.SuspendedRetention)
	if err := showBackup(c.OutOrStdout(), o.output, path, contents, outcome); err != nil {
		return err
	}
	if coordinator.BackupOmitsTokenRecords(contents) {
		cli.Note(c, lackingTokens)
	}
	if !o.check {
		for _, step := range nextSteps(contents, o.store) {
			cli.Note(c, step)
		}
	}
	return nil
}
