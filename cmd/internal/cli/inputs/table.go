package inputs

import (
	"github.com/spf13/cobra"

	"convoy/internal/lists"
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
		{setting{flag: "labels", key: "data.labels", kind: "file", usage: "label table, such as a CSV file, or none to use folder names as labels (default: the table that is found)"}, &t.Path},
		{setting{flag: "file-column", key: "data.file_column", kind: "column", usage: "name or number of the label table's column that names the images"}, &t.FileColumn},
		{setting{flag: "label-column", key: "data.label_column", kind: "column", usage: "label column of the table, or a comma-separated list with one column per class"}, &t.LabelColumn},
		{setting{flag: "split-column", key: "data.split_column", kind: "column", usage: "column of the label table that says train, val or test; none ignores it"}, &t.SplitColumn},
		{setting{flag: "label-separator", key: "data.label_separator", kind: "text", usage: "separator between the labels in a multi-label cell: a character, space or none"}, &t.Separator},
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
func tableSettings() []*setting {
	return lists.Map(tableFlags(&job.Table{}), func(f tableFlag) *setting { return &f.setting })
}
