package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/internal/cli"
	"convoy/keys"
)

// remote has the flags of the commands that talk to a cluster.
type remote struct {
	address string
	tls     string // folder of the key
	timeout time.Duration
	waits   *pflag.Flag // --timeout; if it is given, the command waits for a coordinator to start
}

// defaultRemote is the cluster of a command without these flags.
func defaultRemote() *remote {
	return &remote{cmp.Or(os.Getenv(client.AddressVariable), client.DefaultAddress), os.Getenv(keys.Variable), client.DefaultTimeout, &pflag.Flag{}}
}

func (r *remote) flags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.tls, "tls", defaultRemote().tls, "folder of your key, if the cluster has keys; "+keys.Variable+" sets the default")
	r.addressFlags(c, timeout)
}

func (r *remote) addressFlags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.address, "addr", defaultRemote().address,
		"addresses of coordinators, host:port,…; one is enough; "+client.AddressVariable+" sets the default")
	c.PersistentFlags().DurationVar(&r.timeout, "timeout", timeout, "how long to wait for an answer; if given, also wait for a coordinator to start instead of failing immediately")
	r.waits = c.PersistentFlags().Lookup("timeout")
}

// with connects to the cluster and calls do.
func (r *remote) with(do func(*client.Client) error) error {
	ring, err := cli.OpenKey(r.tls, keys.Roles()...)
	if err != nil {
		return err
	}
	return r.withKey(ring, do)
}

// withKey also renews the key if that is due.
func (r *remote) withKey(ring *keys.Ring, do func(*client.Client) error) error {
	if r.timeout <= 0 {
		return cli.Usagef("--timeout %v: want a time above 0, such as 10s", r.timeout)
	}
	c, err := client.Dial(r.address, client.Options{Timeout: r.timeout, Prompt: !r.waits.Changed, Keys: ring})
	if err != nil {
		return err
	}
	if err = do(c); err == nil && ring != nil && ring.Due() {
		if failed := c.RefreshKey(context.Background()); failed != nil {
			_, err = fmt.Fprintln(os.Stderr, "warning:", failed)
		}
	}
	return errors.Join(err, c.Close())
}
