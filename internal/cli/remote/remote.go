// Package remote has the flags of commands that talk to a cluster, and connects to it.
package remote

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
	"convoy/internal/system/failure"
	"convoy/keys"
)

// Flags has the flags of the commands that talk to a cluster.
type Flags struct {
	Address string
	TLS     string // folder of the key
	Timeout time.Duration
	waits   *pflag.Flag // --timeout; if it is given, the command waits for a coordinator to start
}

// Default is the cluster of a command without these flags.
func Default() *Flags {
	return &Flags{cmp.Or(os.Getenv(client.AddressVariable), client.DefaultAddress), os.Getenv(keys.Variable), client.DefaultTimeout, &pflag.Flag{}}
}

func (r *Flags) Flags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.TLS, "tls", Default().TLS, "folder of your key, if the cluster has keys; "+keys.Variable+" sets the default")
	r.AddressFlags(c, timeout)
}

func (r *Flags) AddressFlags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.Address, "addr", Default().Address,
		"addresses of coordinators, host:port,…; one is enough; "+client.AddressVariable+" sets the default")
	c.PersistentFlags().DurationVar(&r.Timeout, "timeout", timeout, "how long to wait for an answer; if given, also wait for a coordinator to start instead of failing immediately")
	r.waits = c.PersistentFlags().Lookup("timeout")
}

// With connects to the cluster and calls do.
func (r *Flags) With(do func(*client.Client) error) error {
	ring, err := cli.OpenKey(r.TLS, keys.Roles()...)
	if err != nil {
		return err
	}
	return r.WithKey(ring, do)
}

// WithKey also renews the key if that is due.
func (r *Flags) WithKey(ring *keys.Ring, do func(*client.Client) error) error {
	if r.Timeout <= 0 {
		return failure.Usagef("--timeout %v: want a time above 0, such as 10s", r.Timeout)
	}
	c, err := client.Dial(r.Address, client.Options{Timeout: r.Timeout, Prompt: !r.waits.Changed, Keys: ring})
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
