// Package remote has the flags of commands that talk to a cluster, and connects to it. It also has
// what the commands that list or delete jobs and data sets share.
package remote

import (
	"cmp"
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/spf13/cobra"
	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/progress"
	"convoy/internal/runs"
	"convoy/internal/system/failure"
	"convoy/internal/text/printable"
	"convoy/keys"
)

// Flags has the flags of the commands that talk to a cluster.
type Flags struct {
	Address string
	TLS     string // folder of the key
	Timeout time.Duration
	waits   *pflag.Flag // --timeout; if it is given, the command waits for a coordinator to start
	addr    *pflag.Flag
	target  *client.Target    // nil before UseLogin
	shown   progress.Progress // nil unless the command shows a job's progress
}

// Default is the cluster of a command without these flags.
func Default() *Flags {
	t := client.TargetFromEnvironment()
	return &Flags{
		Address: cmp.Or(t.Addresses, client.DefaultAddress), TLS: t.KeyFolder,
		Timeout: client.DefaultTimeout, waits: &pflag.Flag{}, addr: &pflag.Flag{},
	}
}

func (r *Flags) Flags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.TLS, "tls", Default().TLS, "folder of your key, if the cluster uses TLS; "+keys.Variable+" or the login sets the default")
	help.Connection.Add(c.PersistentFlags(), "tls")
	r.AddressFlags(c, timeout)
}

func (r *Flags) AddressFlags(c *cobra.Command, timeout time.Duration) {
	c.PersistentFlags().StringVar(&r.Address, "addr", Default().Address,
		"addresses of coordinators, host:port,…; one is enough; "+client.AddressVariable+" or the login sets the default")
	r.Timeout = timeout
	c.PersistentFlags().Var(cli.DurationFlag(&r.Timeout), "timeout", "how long to wait for an answer; if given, also wait for a coordinator to start instead of failing immediately")
	help.Connection.Add(c.PersistentFlags(), "addr", "timeout")
	r.waits, r.addr = c.PersistentFlags().Lookup("timeout"), c.PersistentFlags().Lookup("addr")
}

// With connects to the cluster and calls do.
func (r *Flags) With(do func(*client.Client) error) error { return r.with(client.Options{}, do) }

// WithAnyAccount is With for a command that sends nothing private. See client.Options.Insecure.
func (r *Flags) WithAnyAccount(do func(*client.Client) error) error {
	return r.with(client.Options{Insecure: true}, do)
}

// WithProgress is With for a command that uploads or downloads. It shows how far that has come.
func (r *Flags) WithProgress(c *cobra.Command, do func(*client.Client) error) error {
	report, done := transfers(c)
	defer done()
	return r.with(client.Options{Progress: report, Note: r.noteOf(c)}, do)
}

func (r *Flags) with(o client.Options, do func(*client.Client) error) error {
	cl, err := r.dial(o)
	if err != nil {
		return err
	}
	return errors.Join(do(cl), cl.Close())
}

// WithKey is With for a key that is open. It may be nil.
func (r *Flags) WithKey(ring *keys.Ring, do func(*client.Client) error) error {
	if err := r.UseLogin(); err != nil {
		return err
	}
	cl, err := r.dialWith(ring, client.Options{})
	if err != nil {
		return err
	}
	return errors.Join(do(cl), cl.Close())
}

func (r *Flags) dial(o client.Options) (*client.Client, error) {
	if err := r.UseLogin(); err != nil {
		return nil, err
	}
	ring, err := cli.OpenKey(r.TLS, keys.Roles()...)
	if err != nil {
		return nil, err
	}
	return r.dialWith(ring, o)
}

// dialWith returns a client with a key that is open. Call UseLogin first.
func (r *Flags) dialWith(ring *keys.Ring, o client.Options) (*client.Client, error) {
	if r.Timeout <= 0 {
		return nil, failure.Usagef("--timeout %v: want a time above 0, such as 10s", r.Timeout)
	}
	o.Timeout, o.FailFast, o.Keys = r.Timeout, !r.waits.Changed, ring
	o.Warn = func(err error) { _, _ = fmt.Fprintln(os.Stderr, "warning:", err) } // the command has done its work
	if o.Note != nil && o.FailFast && r.Timeout == client.DefaultTimeout {
		o.Timeout = 0 // the command can say that it waits for a reboot
	}
	return r.target.Dial(o)
}

// transfers shows each upload or download until it is complete, or done is called.
func transfers(c *cobra.Command) (report func(client.Progress), done func()) {
	stages := progress.NewStages(c)
	return func(p client.Progress) {
		if stages.Show(p.What, progress.Bytes, p.Done, p.Total); p.Done == p.Total && p.Total > 0 {
			stages.Close()
		}
	}, stages.Close
}

// ARun says how to name a run on the command line; see runs.Finder.
const ARun = cli.AJob + ", a sweep, or the folder of a run or sweep"

// WithRun calls do with the run that a name means.
func (r *Flags) WithRun(c *cobra.Command, name string, do func(runs.Run) error) error {
	return r.WithFinder(c, func(f *runs.Finder) error {
		run, err := f.Run(c.Context(), name)
		if err != nil {
			return err
		}
		return do(run)
	})
}

// WithFinder calls do with a finder, which connects to the cluster only if a name needs it.
func (r *Flags) WithFinder(c *cobra.Command, do func(*runs.Finder) error) error {
	report, done := transfers(c)
	defer done()
	var cl *client.Client
	f := &runs.Finder{
		Note: func(text string) { cli.Note(c, printable.Text(text)) },
		Dial: func() (_ *client.Client, err error) {
			cl, err = r.dial(client.Options{Progress: report, Note: r.noteOf(c)})
			return cl, err
		},
	}
	err := do(f)
	if cl != nil {
		err = errors.Join(err, cl.Close())
	}
	return errors.Join(err, f.Close())
}
