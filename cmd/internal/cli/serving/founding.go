package serving

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"path/filepath"
	"slices"
	"strings"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/help"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/cluster/admission"
	"convoy/internal/cluster/port"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
	"convoy/keys"
	"convoy/ps"
)

// onePort has the flags of a coordinator that keeps its key in its data folder, and serves all
// protocols at one port.
type onePort struct {
	on        bool
	init      bool
	authority string
	token     joining.TokenFlags
	saved     *joining.Membership // nil before the first start
	named     bool                // --id was given
}

func (o *onePort) flags(flags *pflag.FlagSet) {
	flags.BoolVar(&o.init, "init", false, "create a cluster with TLS on one port of all interfaces, and print the commands to join it; later starts may repeat it")
	flags.StringVar(&o.authority, "authority", "", "with --init, use this folder from coordinator keys init, and print no tokens (default: a new authority in --store)")
	help.Membership.Add(flags, "init", "authority")
	o.token.Flags(flags)
}

// separatePorts are the flags that have no meaning with one port.
var separatePorts = []string{"peers", "raft-listen", "raft-advertise", "nats-listen", "nats-cluster-listen", "nats-routes", "tls", "insecure"}

// readOnePort decides whether this coordinator uses one port, and completes the flags from its last
// start.
func (f *Flags) readOnePort(flags *pflag.FlagSet) (err error) {
	o := &f.one
	if o.saved, err = joining.Load(filepath.Join(f.Store, rundir.Key)); err != nil {
		return err
	}
	o.on, o.named = o.init || o.token.Given() && len(f.join) > 0 || o.saved != nil, flags.Changed("id")
	switch separate := slices.IndexFunc(separatePorts, flags.Changed); {
	case o.authority != "" && !o.init:
		return failure.Usagef("--authority without --init: give a running cluster its authority with `coordinator token enable`")
	case !o.on && o.token.Given():
		return failure.Usagef("--token without --join: give the address of a coordinator, as in the line that has the token")
	case !o.on:
		return nil
	case o.init && len(f.join) > 0 && o.saved == nil && o.authority == "": // else a founder looks for its cluster
		return failure.Usagef("--init and --join: found a new cluster, or join one; a founder that has lost its data folder joins with the line from `coordinator token create --role coordinator`")
	case separate >= 0:
		return failure.Usagef("--%s does not apply to a coordinator that was started with --init or a token, which has its key in --store and uses only the port of --listen: leave it out", separatePorts[separate])
	}
	last := cmp.Or(o.saved, &joining.Membership{Cluster: f.cluster})
	if !flags.Changed("listen") {
		f.listen = cmp.Or(last.Listen, ":"+client.DefaultPort)
	}
	if !flags.Changed("cluster") {
		f.cluster = last.Cluster
	}
	return nil
}

// KeyFolder returns the folder of this coordinator's key, or "" if it has none yet.
func (f Flags) KeyFolder() string {
	if f.one.saved != nil {
		return f.one.saved.Dir
	}
	return f.security.Dir
}

// HasKey reports whether the coordinator of a data folder keeps its key there.
func HasKey(store string) bool {
	m, err := joining.Load(filepath.Join(store, rundir.Key))
	return m != nil || err != nil
}

// OnePort reports whether this coordinator keeps its key in its data folder.
func (f Flags) OnePort() bool { return f.one.on }

// enrol opens the port, gets the key, and completes cfg. The port comes first, so that a conflict
// does not use up a token.
func (f Flags) enrol(ctx context.Context, cfg *coordinator.Config) (m *joining.Membership, err error) {
	token, err := f.one.token.Read(keys.Coordinator)
	if err != nil {
		return nil, err
	}
	if folder, _ := ps.ReadIdentity(cfg.Dir); folder.ClusterUID != "" && f.one.saved == nil && (token != nil || !f.one.named) {
		return nil, failure.Usagef("%s has the data of coordinator %s, which was started without --init or a token: use an empty --store; if it is the only coordinator, keep its jobs with --init --id %[2]s; or give its cluster tokens with `coordinator token enable`", platform.Quote(cfg.Dir), folder.ReplicaID)
	}
	if cfg.Listener, err = coordinator.ListenGRPC(cfg.Listen); err != nil {
		return nil, err
	}
	var local string
	switch m = f.one.saved; {
	case m != nil:
	case f.one.init:
		m, err = f.found(cfg)
	default:
		m, local, err = f.apply(ctx, cfg, *token)
	}
	if err == nil {
		err = f.complete(cfg, m, token, local)
	}
	if err != nil {
		return nil, errors.Join(err, cfg.Listener.Close())
	}
	return m, nil
}

func (f Flags) wantedName() string {
	if f.one.named {
		return f.ID
	}
	return ""
}

func (f Flags) found(cfg *coordinator.Config) (*joining.Membership, error) {
	dir, name := filepath.Join(cfg.Dir, rundir.Key), cmp.Or(f.wantedName(), keys.NameFrom(joining.MachineName()))
	m := &joining.Membership{Dir: dir, Cluster: cfg.Cluster}
	before, err := f.foundedBefore(cmp.Or(cfg.Advertise, port.AddressToAdvertise(cfg.Listener.Addr())))
	switch folder, _ := ps.ReadIdentity(cfg.Dir); { // enrol has read it
	case err != nil:
		return nil, failure.Usage(err)
	case before == nil || folder.ClusterUID != "" || rundir.Exists(filepath.Join(cfg.Dir, rundir.Restored)):
	case len(before.Others) > 0:
		name, m.Learned = cmp.Or(f.wantedName(), before.Name), before.Others
		cfg.Log.Warn("the data folder is empty, so this founder waits for its cluster's other coordinators", zap.String("address", strings.Join(before.Others, ",")),
			zap.String("advice", "to found a new cluster instead, stop it, and delete "+platform.Quote(before.path)+" and "+platform.Quote(cfg.Dir)))
	case len(cfg.Join) == 0:
		cfg.Log.Warn("the data folder is empty, so a new cluster begins without the jobs of the earlier one",
			zap.String("advice", "restore a backup with `coordinator cluster restore` instead, or give workers and people new tokens"))
	}
	a, err := f.openAuthority()
	if err == nil {
		err = a.Provide(dir, keys.Identity{Role: keys.Coordinator, Name: name})
	}
	return m, failure.Usage(err)
}

func (f Flags) openAuthority() (*keys.Authority, error) {
	if f.one.authority != "" {
		return keys.OpenAuthority(f.one.authority)
	}
	return keys.InitOrOpen(filepath.Join(f.Store, rundir.Authority))
}

func (f Flags) apply(ctx context.Context, cfg *coordinator.Config, token admission.Token) (*joining.Membership, string, error) {
	return joining.Application{
		Dir: filepath.Join(cfg.Dir, rundir.Key), Addresses: othersFirst(cfg), Token: token,
		Name: f.wantedName(), Suggested: joining.MachineName(), Routes: cfg.Embedded != nil, Log: cfg.Log,
		Advertise: cmp.Or(cfg.Advertise, cfg.Listener.Addr().String()),
	}.Join(ctx)
}

// complete takes name and addresses from the membership, and saves those of this start. local is
// the address from which this machine has reached the cluster, or "".
func (f Flags) complete(cfg *coordinator.Config, m *joining.Membership, token *admission.Token, local string) (err error) {
	if cfg.Keys, err = cli.OpenKey(m.Dir, keys.Coordinator); err != nil {
		return err
	}
	if token != nil && token.CAPin != cfg.Keys.Pin() {
		return failure.Usagef("%s belongs to another cluster than the token: use an empty --store", platform.Quote(cfg.Dir))
	}
	cfg.ID = cmp.Or(f.wantedName(), cfg.Keys.Self().Name)
	if f.one.saved == nil {
		cfg.Cluster = m.Cluster
	}
	cfg.Advertise, cfg.Rejoins = f.chooseAddress(cfg, local), f.one.init
	return f.saveAddresses(cfg, m)
}

// invite gives the cluster its authority. If the cluster has no token yet, it prints some.
func (f Flags) invite(ctx context.Context, cl *client.Client, address string, out io.Writer) error {
	if f.one.saved != nil && f.one.authority == "" && !rundir.Exists(filepath.Join(f.Store, rundir.Authority)) {
		return nil // it has joined, or its operator has taken the folder away
	}
	a, err := f.openAuthority()
	if err != nil {
		return err
	}
	known, err := cl.EnableTokens(ctx, a)
	if err != nil || len(known.Tokens) > 0 || f.one.authority != "" {
		return err
	}
	var text strings.Builder
	fmt.Fprintf(&text, "Cluster %s runs at %s. These lines are secret, and valid for %.0f hours.\n", f.cluster, address, admission.DefaultTokenLifetime.Hours())
	for _, i := range []struct {
		role keys.Role
		uses uint16
		what string
	}{
		{keys.Coordinator, 4, "To add a coordinator (three survive the loss of one), run there:"},
		{keys.Worker, 0, "To add a worker, run there:"},
		{keys.Admin, 1, "To submit jobs and manage the cluster, run on your computer:"},
		{keys.User, 0, "To let others submit jobs, send them:"},
	} {
		token, err := cl.CreateToken(ctx, i.role, admission.DefaultTokenLifetime, i.uses)
		if err != nil {
			return err
		}
		line := joining.Line(i.role, []string{address}, token)
		if i.role == keys.Coordinator && f.worker.on {
			line += " --worker"
		}
		fmt.Fprintf(&text, "\n%s\n  %s\n", i.what, line)
	}
	text.WriteString("\nTo watch and submit jobs in the web UI, run after a login:\n  coordinator job web\n")
	_, err = fmt.Fprintln(layout.Raw(out), text.String()) // a wrapped line could not be pasted
	return err
}
