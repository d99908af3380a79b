package cli

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"

	"github.com/spf13/cobra"
)

// AJob says how to name a job on the command line; see client.Client's Find.
const AJob = "the id that submit printed, the beginning of it or the job's name (see `coordinator job list`)"

// One accepts exactly one argument. what describes it.
func One(what string) cobra.PositionalArgs {
	return func(_ *cobra.Command, args []string) error {
		if len(args) != 1 {
			return fmt.Errorf("%d arguments: want one, %s", len(args), what)
		}
		return nil
	}
}

// OnDisk reports whether name is a folder or a file. Otherwise it names a cluster's job.
func OnDisk(name string) bool {
	_, err := os.Stat(name)
	return err == nil || strings.ContainsRune(name, filepath.Separator)
}
