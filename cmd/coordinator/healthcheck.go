package main

import (
	"errors"
	"time"

	"github.com/spf13/cobra"

	"convoy/client"
)

func healthcheckCommand() *cobra.Command {
	var r remote
	var o output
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
			err := r.with(func(cl *client.Client) error { return cl.Health(c.Context()) })
			if o == jsonOutput {
				return errors.Join(err, writeJSON(c.OutOrStdout(), healthJSON{r.address, err == nil}))
			}
			return err
		},
	}
	r.flags(c, 3*time.Second)
	o.flag(c)
	return c
}

type healthJSON struct {
	Address string `json:"address"`
	Serving bool   `json:"serving"`
}
