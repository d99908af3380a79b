package commands

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/text/layout"
	"convoy/job"
)

// jobFileTopic is `coordinator help job-file`.
func jobFileTopic() *cobra.Command {
	c := &cobra.Command{
		Use:   "job-file",
		Short: "Keys of job files and sweeps, and types of layers",
		Long: "A job file is YAML. Only model and data are required. A dot in a name stands for nesting: " +
			"optimizer.lr is written as optimizer: {lr: 0.1}, or given with --set optimizer.lr=0.1.",
	}
	c.SetHelpFunc(func(c *cobra.Command, _ []string) {
		width := layout.Page(c.OutOrStdout())
		lines := layout.Wrap(c.Long, width)
		write := func(indent int, text string) {
			for _, line := range layout.Wrap(text, width-indent) {
				lines = append(lines, strings.Repeat(" ", indent)+line)
			}
		}
		list := func(indent int, keys []job.Key) {
			for _, k := range keys {
				write(indent, k.Name)
				write(indent+4, k.Meaning)
				write(indent+4, fmt.Sprintf("Type: %s. Default: %s.", k.Type, k.Default))
			}
		}
		lines = append(lines, "", "Keys of a job:")
		list(2, job.Keys())
		lines = append(lines, "", "Keys of a stage:")
		list(2, job.StageKeys())
		lines = append(lines, "", "Keys of a sweep:")
		list(2, job.SweepKeys())
		lines = append(lines, "", "Types of layers:")
		for _, kind := range job.LayerTypes() {
			meaning, attributes := job.LayerKeys(kind)
			write(2, kind)
			write(6, meaning)
			list(6, attributes)
		}
		c.Println(strings.Join(lines, "\n"))
	})
	return c
}
