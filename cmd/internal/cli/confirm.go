package cli

import (
	"fmt"

	"github.com/spf13/cobra"

	"convoy/internal/system/failure"
	"convoy/internal/text/layout"
)

// Confirm asks on the terminal whether a command may do something that cannot be undone, and returns
// nil if the user agrees. verb and participle name the action, such as "Delete" and "deleted".
func Confirm(c *cobra.Command, verb, participle string) error {
	if !layout.IsTerminal(c.InOrStdin()) {
		return failure.Usagef("nothing is %s without confirmation: add --yes", participle)
	}
	answer, _ := Ask(c.Context(), c.InOrStdin(), c.ErrOrStderr(), "This cannot be undone. "+verb+"? [y/N] ") // no line means no
	switch {
	case c.Context().Err() != nil:
		return failure.Interruptedf("interrupted: nothing is %s", participle)
	case answer != "y" && answer != "yes":
		return fmt.Errorf("not confirmed: nothing is %s", participle)
	}
	return nil
}
