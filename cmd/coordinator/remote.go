package main

import (
	"cmp"
	"errors"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
)

// remote has the flags of the commands that talk to a cluster.
type remote struct {
	address string
	timeout time.Duration
	waits   *pflag.Flag // --timeout; if it is given, the command waits for a coordinator to start
}

// defaultRemote is the cluster of a command without these flags.
func defaultRemote() *remote {
	return &remote{cmp.Or(os.Getenv(client.AddressVariable), client.DefaultAddress), client.DefaultTimeout, &pflag.Flag{}}
}

func (r *remote) flags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.address, "addr", defaultRemote().address,
		"addresses of coordinators, host:port,…; one is enough; "+client.AddressVariable+" sets the default")
	c.PersistentFlags().DurationVar(&r.timeout, "timeout", timeout, "how long to wait for an answer; if given, also wait for a coordinator to start instead of failing immediately")
	r.waits = c.PersistentFlags().Lookup("timeout")
}

// with connects to the cluster and calls do.
func (r *remote) with(do func(*client.Client) error) error {
	if r.timeout <= 0 {
		return cli.Usagef("--timeout %v: want a time above 0, such as 10s", r.timeout)
	}
	c, err := client.Dial(r.address, client.Options{Timeout: r.timeout, Prompt: !r.waits.Changed})
	if err != nil {
		return err
	}
	return errors.Join(do(c), c.Close())
}
