package inputs

import (
	"github.com/spf13/cobra"

	"convoy/job"
)

// tableFlag is a flag that says how to read labels from a table or from Parquet files.
type tableFlag struct {
	setting
	value *string
}

// tableFlags returns the flags that fill t.
func tableFlags(t *job.Table) []tableFlag {
	return []tableFlag{
		{setting{flag: "labels", key: "data.labels", kind: "file", usage: "table of the images' labels, or none to take them from folders (default: the table that is found)"}, &t.Path},
		{setting{flag: "file-column", key: "data.file_column", kind: "column", usage: "heading or number of the table's column of images"}, &t.FileColumn},
		{setting{flag: "label-column", key: "data.label_column", kind: "column", usage: "the table's column of labels, or a column for each class with commas between them"}, &t.LabelColumn},
		{setting{flag: "split-column", key: "data.split_column", kind: "column", usage: "the table's column that says train, val or test, or none"}, &t.SplitColumn},
		{setting{flag: "label-separator", key: "data.label_separator", kind: "text", usage: "what stands between several labels in a cell: a character, space or none"}, &t.Separator},
	}
}

// TableFlags adds the flags that fill t to a command that has no job file.
func TableFlags(c *cobra.Command, t *job.Table) {
	for _, f := range tableFlags(t) {
		c.Flags().StringVar(f.value, f.flag, "", f.usage)
	}
}

// TableArguments returns the flags and values that give t.
func TableArguments(t job.Table) (args []string) {
	for _, f := range tableFlags(&t) {
		if *f.value != "" {
			args = append(args, "--"+f.flag, *f.value)
		}
	}
	return args
}

// tableSettings returns the same flags for a command that has one.
func tableSettings() (list []*setting) {
	for _, f := range tableFlags(&job.Table{}) {
		list = append(list, &f.setting)
	}
	return list
}
