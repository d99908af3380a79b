package commands

import (
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"convoy/internal/lists"
	"convoy/internal/text/layout"
	"convoy/internal/transform"
	"convoy/job"
)

var jobFileIntroduction = []string{
	"A job file is YAML. Only `model` and `data` are required. A dot in a key stands for nesting: " +
		"write `optimizer: {lr: 0.1}` in the file, or `--set optimizer.lr=0.1` on the command line.",
	"Each built-in model has tuned defaults for the learning rate, momentum, gradient clipping, schedule, " +
		"initialisation, input normalisation, batch size and micro-batches. A job that starts from pretrained weights has fine-tuning defaults instead.",
	"A key that you set changes only itself, and the defaults that are computed from it, such as the learning rate from the batch size. A note names those, " +
		"except for the keys that choose the model, the weights and the data. " +
		"`coordinator train --job FILE --dry-run` prints the values that a job will use, and where each comes from.",
}

// jobFileTopic is `coordinator help job-file`. tools/man parses its indentation.
func jobFileTopic() *cobra.Command {
	c := &cobra.Command{
		Use:   "job-file",
		Short: "Job file keys, sweep keys and layer types",
	}
	c.SetHelpFunc(func(c *cobra.Command, _ []string) {
		width := layout.Page(c.OutOrStdout())
		var lines []string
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
		for _, paragraph := range jobFileIntroduction {
			write(0, paragraph)
			lines = append(lines, "")
		}
		lines = append(lines, "Keys of a job:")
		list(2, job.Keys())
		lines = append(lines, "", "Keys of a stage:")
		list(2, job.StageKeys())
		lines = append(lines, "", "Keys of a sweep:")
		list(2, job.SweepKeys())
		lines = append(lines, "", "Types of transforms:")
		for _, t := range transform.Types() {
			write(2, t.Name)
			write(6, fmt.Sprintf("%s Default of `p`: %s.", t.Meaning, t.Parameters[0].Default))
			list(6, lists.Map(t.Parameters[1:], func(p transform.Parameter) job.Key {
				return job.Key{Name: p.Name, Type: p.Want, Default: p.Default, Meaning: p.Meaning}
			}))
		}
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
