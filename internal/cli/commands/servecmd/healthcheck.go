package servecmd

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/internal/cli/remote"
)

// HealthcheckCommand returns `coordinator healthcheck`.
func HealthcheckCommand() *cobra.Command {
	var r remote.Flags
	var o cli.Output
	c := &cobra.Command{
		Use:   "healthcheck",
		Short: "Check that a coordinator is serving",
		Long: `Exits with 0 if the coordinator at --addr is serving: it knows a leader, has a
vote, and has caught up with the log and the states of the running jobs. Another
coordinator may then be stopped. It prints no text then, and otherwise says what
the coordinator waits for. Containers use it as their health check.`,
		Example: "  coordinator healthcheck --addr 127.0.0.1:7070",
		Args:    cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error {
			err := r.With(func(cl *client.Client) error { return cl.Health(c.Context()) })
			if o == cli.JSON {
				return errors.Join(err, cli.WriteJSON(c.OutOrStdout(), HealthJSON{r.Address, err == nil}))
			}
			return err
		},
	}
	r.Flags(c, 3*time.Second)
	o.Flag(c)
	return c
}

// HealthJSON is what `healthcheck -o json` prints.
type HealthJSON struct {
	Address string `json:"address"`
	Serving bool   `json:"serving"`
}
