package modelcmd

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/internal/cli"
	"convoy/internal/inspect"
	"convoy/internal/text"
	"convoy/internal/text/layout"
	"convoy/job"
	"convoy/models"
)

func listCommand() *cobra.Command {
	var o cli.Output
	c := &cobra.Command{
		Use:   "list",
		Short: "List the models",
		Long: `Lists the models with the images that they were made for, their parameters for
ten classes, and the default learning rate.`,
		Example: "  coordinator model list",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			list := []inspect.Summary{}
			rows := [][]string{{"MODEL", "INPUT", "PARAMETERS", "MACS", "LR", "ABOUT"}}
			for _, m := range models.All() {
				s, err := inspect.Summarize(m, inspect.SummaryOptions{Input: m.Input, Classes: DefaultClasses, Algorithm: job.AlgorithmAuto})
				if err != nil {
					return err
				}
				s.Layers = nil
				list = append(list, s)
				rows = append(rows, []string{m.Name, m.Input.String(), text.Grouped(s.Params), text.Grouped(s.MACs), fmt.Sprint(s.Defaults.LR), m.Doc})
			}
			if o == cli.JSON {
				return cli.WriteJSON(c.OutOrStdout(), list)
			}
			return (&layout.Table{Wrapped: []string{"ABOUT"}, Second: "ABOUT"}).Print(c.OutOrStdout(), rows)
		},
	}
	o.Flag(c)
	return c
}
