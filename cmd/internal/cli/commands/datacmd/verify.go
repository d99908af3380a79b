package datacmd

import (
	"fmt"

	"convoy/cmd/internal/cli/progress"

	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/inputs"
	"convoy/data"
	"convoy/internal/text/layout"
)

func verifyCommand() *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "verify DIR",
		Short: "Check every shard of an imported set",
		Long: `Reads every shard of the set that ` + "`data import`" + ` wrote to DIR and compares it
with its digest. It lists shards that are missing or damaged, changes nothing,
and exits with 1 if it found any.`,
		Example: "  coordinator data verify sets/cifar10",
		Args:    cli.One("the folder of an imported set"),
		RunE: func(c *cobra.Command, args []string) error {
			var bad []string
			meter := progress.NewStages(c)
			m, err := data.Verify(c.Context(), args[0], inputs.OnMeter(meter), func(at int, s data.Shard, err error) {
				bad = append(bad, fmt.Sprintf("shard %d, %s examples %d to %d: %v", at, s.Split, s.First, s.First+s.Count-1, err))
				meter.Close() // the next count starts it again
				// If stderr is gone, the exit code still reports the damage.
				_ = layout.Printf(c.ErrOrStderr(), "%s\n", bad[len(bad)-1])
			})
			meter.Close()
			if err != nil {
				return err
			}
			if o == cli.JSON {
				err = cli.WriteJSON(c.OutOrStdout(), importedOf(m, m.TestFrom(), args[0], bad))
			} else if len(bad) == 0 {
				err = printManifest(c.OutOrStdout(), m, m.TestFrom(), [][]string{{"folder", layout.Whole(args[0] + ", whole")}})
			}
			if len(bad) > 0 {
				return fmt.Errorf("%d of %d shards of %q are damaged or missing: import the set again", len(bad), len(m.Shards), m.Name)
			}
			return err
		},
	}
	o.Flag(c)
	progress.Flag(c)
	return c
}
