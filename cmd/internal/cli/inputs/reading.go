package inputs

import (
	"github.com/spf13/cobra"

	"convoy/internal/jobs/reading"
	"convoy/internal/lists"
)

// readingFlag is a flag that says what the files of a data set mean.
type readingFlag struct{ reading.Field }

func (f readingFlag) String() string { return *f.Value }
func (f readingFlag) Type() string   { return "string" }
func (f readingFlag) Set(text string) error {
	*f.Value = f.Next(*f.Value, text)
	return nil
}

// ReadingFlags adds the flags that fill fields to a command that has no job file.
func ReadingFlags(c *cobra.Command, fields []reading.Field) {
	for _, f := range fields {
		c.Flags().Var(readingFlag{f}, f.Flag, f.Usage)
	}
}

// readingSettings returns the same flags for a command that has one.
func readingSettings() []*setting {
	return lists.Map(new(reading.Reading).Fields(), func(f reading.Field) *setting {
		return &setting{flag: f.Flag, key: f.Key(), kind: f.Kind, usage: f.Usage, next: f.Next}
	})
}
