package cli

import (
	"fmt"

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
