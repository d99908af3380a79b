package modelcmd

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/system/failure"
)

// CardCommand returns `coordinator module card`, which gives a parent process the input steps of a model's
// card. It finds the model as the commands of this package do.
func CardCommand() *cobra.Command {
	f := networkFlags{calibrates: true, reportsCautions: true, published: publishedFlags{backbone: true}}
	c := &cobra.Command{
		Use: "card MODEL", Args: cobra.ExactArgs(1),
		RunE: func(c *cobra.Command, args []string) error {
			return f.withModel(c, args[0], func(m namedModel) error {
				card, err := m.Network.Card()
				if err != nil {
					return failure.Usage(err)
				}
				return cli.WriteJSON(c.OutOrStdout(), card.Input)
			})
		},
	}
	f.flags(c)
	return new(cli.Output).With(c)
}
