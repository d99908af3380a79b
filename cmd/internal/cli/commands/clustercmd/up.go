package clustercmd

import (
	"cmp"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"os/signal"
	"runtime"
	"slices"
	"strconv"
	"syscall"

	"github.com/spf13/cobra"
	"golang.org/x/sync/errgroup"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/outfile"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/formats/rundir/folderlock"
	"convoy/internal/lab/local"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/internal/web/auth"
	"convoy/keys"
)

// upFlags are the flags of `cluster up`.
type upFlags struct {
	store            string
	workers, threads int
}

func upCommand(r *remote.Flags) *cobra.Command {
	var f upFlags
	c := &cobra.Command{
		Use:   "up",
		Short: "Run a whole cluster on this machine",
		Long: `Starts three coordinators, a NATS server and workers as processes on this
machine, and runs until you press Ctrl-C. The same command continues the cluster
with its jobs. Kill any process to try fault tolerance: it is started again
after three seconds. Its process ID is in NAME.pid, next to its log.

The cluster answers at --addr while any coordinator runs, so other commands need
no flags. It listens only on loopback, and admits only your account.
` + "`coordinator token create --role user`" + ` admits another one.`,
		Example: `  coordinator cluster up
  coordinator cluster up --workers 4 --store trial --addr 127.0.0.1:7170`,
		Args: cobra.NoArgs,
		RunE: func(c *cobra.Command, _ []string) error { return f.run(c, r) },
	}
	c.Flags().StringVar(&f.store, "store", "convoy-cluster", "folder for the data and logs of all processes")
	c.Flags().IntVar(&f.workers, "workers", 2, "number of workers")
	c.Flags().IntVar(&f.threads, "threads", 0, "threads per worker (default: the cores divided by the workers)")
	return c
}

func (f *upFlags) run(c *cobra.Command, r *remote.Flags) (err error) {
	options, err := f.options()
	if err != nil {
		return err
	}
	if err := outfile.CheckKept(c, f.store); err != nil {
		return err
	}
	if r.TLS != "" {
		return failure.Usagef("this cluster uses your account's keys, so commands with another key cannot reach it: leave out --tls, and unset %s", keys.Variable)
	}
	l, err := listen(r.Address)
	if err != nil {
		return err
	}
	defer func() { _ = l.Close() }() // Forward may have closed it
	unlock, err := folderlock.Take(f.store)
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, unlock()) }()
	// The processes do not get the terminal's signals, so stop them when it closes.
	ctx, stop := signal.NotifyContext(c.Context(), syscall.SIGHUP)
	defer stop()
	cluster, err := local.Start(ctx, options)
	if err != nil {
		return err
	}
	s := &supervisor{cluster: cluster, dir: f.store, notes: c.ErrOrStderr()}
	return errors.Join(serve(ctx, c.OutOrStdout(), s, l), s.stop())
}

// options checks the flags and translates them.
func (f *upFlags) options() (local.Options, error) {
	switch {
	case f.workers < 1 || f.workers > local.MaxWorkers:
		return local.Options{}, failure.Usagef("--workers %d: want 1 to %d", f.workers, local.MaxWorkers)
	case f.threads < 0:
		return local.Options{}, failure.Usagef("--threads %d: want 0 (the default) or more", f.threads)
	case f.store == "":
		return local.Options{}, failure.Usagef("--store is empty: name a folder")
	}
	program, err := os.Executable()
	return local.Options{
		Replicas: 3, Workers: f.workers, Threads: cmp.Or(f.threads, runtime.GOMAXPROCS(0)/f.workers),
		Coordinator: program, Worker: program, Dir: f.store, MayLeave: true, Shared: true,
	}, err
}

// listen opens the cluster's address.
func listen(addr string) (net.Listener, error) {
	list, err := client.Addresses(addr)
	if err != nil {
		return nil, err
	}
	if host, _, _ := net.SplitHostPort(list[0]); len(list) > 1 || !auth.Loopback(host) {
		return nil, failure.Usagef("this cluster has one address on loopback, not %s: give --addr %s, or unset %s",
			addr, client.DefaultAddress, client.AddressVariable)
	}
	l, err := net.Listen("tcp", list[0])
	if platform.InUse(err) {
		return nil, failure.Usagef("%s is in use, perhaps by another cluster: stop that program, or choose another port with --addr", list[0])
	} else if err != nil {
		return nil, failure.Usagef("--addr: %w: name a free port of this machine", err)
	}
	return l, nil
}

// serve prints the processes, and keeps the cluster running until ctx ends.
func serve(ctx context.Context, out io.Writer, s *supervisor, l net.Listener) error {
	names := slices.DeleteFunc(s.names(), func(name string) bool { return !s.cluster.Running(name) }) // a removed coordinator
	rows := [][]string{{"PROCESS", "PID", "LOG"}}
	for _, name := range names {
		pid, err := s.writePID(name)
		if err != nil {
			return err
		}
		rows = append(rows, []string{name, strconv.Itoa(pid), s.cluster.Log(name)})
	}
	address, submit := l.Addr().String(), []string{"job", "submit", "--data", "digits", "--watch"}
	if address != remote.Default().Address || remote.LoggedIn() {
		submit = append(submit, "--addr", address)
	}
	p := cli.Printer{To: out}
	p.Table(layout.Table{}, rows)
	p.Printf("\nthe cluster is ready at %s; Ctrl-C stops it\n", address)
	p.Printf("in another terminal, try `%s`\n", platform.AsCalled(submit...))
	if p.Err != nil {
		return p.Err
	}
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return s.cluster.Forward(ctx, l) })
	for _, name := range names {
		group.Go(func() error { return s.keepRunning(ctx, name) })
	}
	return group.Wait()
}
