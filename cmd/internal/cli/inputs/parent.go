package inputs

import (
	"github.com/spf13/cobra"

	"convoy/cmd/internal/cli"
	"convoy/internal/prepare"
	"convoy/internal/system/failure"
)

// ParentFlags adds --expect and --notices to a command that has its RunE. With them, a parent process names a file
// of prepare.Expected items, and one of its own notices about the job. Without a parent the flags do not exist.
func ParentFlags(c *cobra.Command) {
	if !cli.HasParent() {
		return
	}
	expect := c.Flags().String("expect", "", "file of items that the network must get unchanged")
	notices := c.Flags().String("notices", "", "file of notes and cautions about the job")
	c.Flags().Lookup("expect").Hidden, c.Flags().Lookup("notices").Hidden = true, true
	run := c.RunE
	c.RunE = func(c *cobra.Command, args []string) error {
		if *expect != "" {
			items, err := prepare.ReadExpected(*expect)
			if err != nil {
				return failure.Usagef("read the items that the network must get: %w", err)
			}
			c.SetContext(prepare.Expecting(c.Context(), items))
		}
		if *notices != "" {
			found, err := prepare.ReadNotices(*notices)
			if err != nil {
				return failure.Usagef("read the notices of the Python package: %w", err)
			}
			c.SetContext(prepare.Telling(c.Context(), found))
		}
		return run(c, args)
	}
}
