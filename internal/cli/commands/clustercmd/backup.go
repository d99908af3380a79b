package clustercmd

import (
	"errors"
	"fmt"
	"io"
	"os"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/coordinator"
	"convoy/internal/cli"
	"convoy/internal/cli/outfile"
	"convoy/internal/cli/progress"
	"convoy/internal/cli/remote"
	"convoy/internal/cluster/backup"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text"
	"convoy/internal/text/layout"
)

func backupCommand(r *remote.Flags) *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "backup FILE",
		Short: "Write a cluster's jobs, models and data sets to one file",
		Long: `Writes the jobs of a running cluster to a tar file, with their ledgers, logs,
newest and best checkpoints, and data sets. Jobs continue meanwhile. FILE
appears, or replaces an earlier backup, only after the whole backup has been
checked. It has no keys. "cluster restore" opens it.`,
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
func saveBackup(c *cobra.Command, cl *client.Client, file *outfile.File) (contents backup.Contents, err error) {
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
	case errors.As(err, new(backup.Unusable)):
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

func showBackup(w io.Writer, o cli.Output, path string, c backup.Contents, outcome string) error {
	b := BackupJSON{File: path, Head: c.Head, Jobs: len(c.State.Jobs), Sweeps: len(c.State.Sweeps), Sets: len(backup.Sets(c.State))}
	for _, j := range c.State.Jobs {
		if !j.Phase.Ended() {
			b.Unfinished++
		}
	}
	if o == cli.JSON {
		return cli.WriteJSON(w, b)
	}
	return layout.Pairs(w, [][]string{
		{"backup", path + ": " + outcome},
		{"cluster", c.Cluster + ", " + text.Local(c.Begun.UnixNano())},
		{"jobs", fmt.Sprintf("%d (%d unfinished)", b.Jobs, b.Unfinished)},
		{"sweeps", fmt.Sprint(b.Sweeps)},
		{"data sets", fmt.Sprint(b.Sets)},
	})
}
