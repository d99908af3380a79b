package doctorcmd

import (
	"cmp"
	"slices"

	"github.com/spf13/pflag"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/joining"
	"convoy/cmd/internal/cli/remote"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/failure"
	"convoy/keys"
)

// machine is what doctor takes this machine for.
type machine struct {
	role   keys.Role           // "" leaves it to the key
	key    string              // its folder; "" without one
	member *joining.Membership // nil unless the key came from a token or from --init
	// relayed says that the machine reaches NATS through the coordinators' gRPC ports.
	relayed bool
	// applicant says that the machine has a token and no key yet, so no coordinator answers it.
	applicant bool
	// serve is nil if the flags of `serve` do not apply.
	serve *coordinator.Config
	named []string // the coordinators in --addr or --join
}

// describing are the flags of `serve` that say that this is a coordinator's machine.
var describing = []string{"store", "id", "init", "join", "peers", "listen"}

// identify reads the flags. Unless they describe a coordinator, it prefers the key that a login or a
// worker has stored.
func (f *options) identify(flags *pflag.FlagSet) (m machine, err error) {
	if err := cli.FromEnvironment(flags, append([]string{"role", "addr", "tls", "nats"}, describing...)...); err != nil {
		return m, err
	}
	if m.role = keys.Role(f.role); m.role != "" && !slices.Contains(keys.Roles(), m.role) {
		return m, failure.Usagef("--role %q: want coordinator, worker, user or admin", f.role)
	}
	if list := cmp.Or(f.addr, f.Join()); list != "" {
		if m.named, err = client.Addresses(list); err != nil {
			return m, err
		}
	}
	if described := slices.ContainsFunc(describing, flags.Changed); m.role != keys.Coordinator && (m.role != "" || !described) {
		if m.member, err = f.stored(m); err != nil {
			return m, err
		}
	}
	joins := m.role == keys.Worker && flags.Changed("join") && !flags.Changed("nats")
	if m.member == nil && !joins {
		return m, f.readServe(flags, &m)
	}
	m.relayed, m.key = true, f.KeyFolder()
	if m.member != nil {
		m.key = m.member.Dir
	}
	m.applicant = m.key == ""
	return m, cli.FromEnvironment(flags)
}

// stored returns the membership of --tls, of the login or of a worker, or nil.
func (f *options) stored(m machine) (*joining.Membership, error) {
	if dir := f.KeyFolder(); dir != "" {
		return joining.Load(dir)
	}
	if m.role == "" && m.named == nil && rundir.Exists(f.Store) {
		return nil, nil
	}
	var login *joining.Membership
	if dir, err := remote.LoginFolder(); err == nil && m.role != keys.Worker { // a user without a home has no login
		if login, err = joining.Load(dir); err != nil {
			return nil, err
		}
	}
	switch {
	case login != nil && (m.named == nil || login.Has(m.named)):
		return login, nil
	case m.role == "" || m.role == keys.Worker:
		return joining.Worker(m.named), nil
	}
	return nil, nil
}

// readServe completes a machine from the flags of `serve`.
func (f *options) readServe(flags *pflag.FlagSet, m *machine) error {
	cfg, err := f.Read(flags)
	if err != nil {
		return err
	}
	m.serve, m.key, m.relayed = &cfg, f.KeyFolder(), f.OnePort()
	if f.OnePort() && m.key != "" {
		if m.member, err = joining.Load(m.key); err != nil {
			return err
		}
		if ring, err := keys.Open(m.key); err == nil && !flags.Changed("id") {
			f.ID = ring.Self().Name
		}
	}
	m.applicant = f.OnePort() && m.key == ""
	return f.CheckPage(m.key != "" || f.OnePort())
}

// hasCoordinator reports whether a coordinator runs here, or is meant to.
func (m machine) hasCoordinator() bool { return m.role == keys.Coordinator && m.serve != nil }

// others returns the coordinators of which one must answer. Those that were named decide, except in
// a coordinator's --join, which may be as old as its first start.
func (m machine) others(addrGiven bool) []string {
	if m.member == nil || addrGiven {
		return m.named
	}
	known := keys.KnownAddresses{Typed: m.named, Learned: m.member.Addresses()}
	return slices.DeleteFunc(known.Addresses(), func(a string) bool { return m.hasCoordinator() && a == m.member.Advertise })
}
