package main

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/internal/cli/layout"
	"convoy/internal/text"
	"convoy/models"
)

func modelListCommand() *cobra.Command {
	var o output
	c := &cobra.Command{
		Use:   "list",
		Short: "List the models",
		Long: `Lists the models with the images that they were made for, their parameters for
ten classes, and the default learning rate.`,
		Example: "  coordinator model list",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			list := []summary{}
			rows := [][]string{{"MODEL", "INPUT", "PARAMETERS", "MACS", "LR", "ABOUT"}}
			for _, m := range models.All() {
				s, err := summaryOf(m, summaryOptions{input: m.Input, classes: defaultClasses, algorithm: "auto"})
				if err != nil {
					return err
				}
				s.Layers = nil
				list = append(list, s)
				rows = append(rows, []string{m.Name, m.Input.String(), text.Grouped(s.Params), text.Grouped(s.MACs), fmt.Sprint(s.Defaults.LR), m.Doc})
			}
			if o == jsonOutput {
				return writeJSON(c.OutOrStdout(), list)
			}
			return (&layout.Table{Wrapped: []string{"ABOUT"}, Second: "ABOUT"}).Print(c.OutOrStdout(), rows)
		},
	}
	o.flag(c)
	return c
}
