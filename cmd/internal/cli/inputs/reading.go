package inputs

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli/help"
	"convoy/internal/job/reading"
)

// readingFlag is a flag that says what the files of a data set mean.
type readingFlag struct{ reading.Field }

func (f readingFlag) String() string { return *f.Value }
func (f readingFlag) Type() string   { return f.Kind }
func (f readingFlag) Set(text string) error {
	*f.Value = f.Next(*f.Value, text)
	return nil
}

// ReadingFlags adds the flags that fill fields to a command that has no job file.
func ReadingFlags(c *cobra.Command, fields []reading.Field) {
	for _, f := range fields {
		c.Flags().Var(readingFlag{f}, f.Flag, f.Usage)
		help.Labels.Add(c.Flags(), f.Flag)
	}
}

// OfferedFlags adds the same flags to a command that takes its settings from a job file, so that the
// offers in its errors work. Its help leaves them out. ReadingOverrides returns what they say.
func OfferedFlags(c *cobra.Command) {
	for _, f := range new(reading.Reading).Fields() {
		c.Flags().VarPF(readingFlag{f}, f.Flag, "", f.Usage).Hidden = true
	}
	c.Flags().Bool("skip-broken", false, "leave out images that cannot be read or are missing")
	c.Flag("skip-broken").Hidden = true
}

// ReadingOverrides returns the keys of a job file that these flags of c set.
func ReadingOverrides(c *cobra.Command) (overrides []string) {
	for _, f := range new(reading.Reading).Fields() {
		if c.Flags().Changed(f.Flag) {
			overrides = append(overrides, f.Key()+"="+c.Flag(f.Flag).Value.String())
		}
	}
	if c.Flags().Changed("skip-broken") {
		overrides = append(overrides, "data.skip_broken="+c.Flag("skip-broken").Value.String())
	}
	return overrides
}
