package cli

import (
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli/help"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/keys"
)

// Security has the flags by which a server protects its connections.
type Security struct {
	Dir      string // the key's folder
	insecure bool
}

// Flags adds --tls and --insecure.
func (s *Security) Flags(flags *pflag.FlagSet) {
	flags.StringVar(&s.Dir, "tls", "", "folder of this process's key, from coordinator keys add; the default on loopback is a key of your account")
	help.Security.Add(flags, "tls")
	s.InsecureFlag(flags, "use no keys and no encryption, on any address; anyone who can reach it, such as another user of this machine, has full access")
}

// InsecureFlag adds only --insecure.
func (s *Security) InsecureFlag(flags *pflag.FlagSet, usage string) {
	flags.BoolVar(&s.insecure, "insecure", false, usage)
	help.Security.Add(flags, "insecure")
}

// WithoutKeys returns the flags as with --insecure.
func WithoutKeys() Security { return Security{insecure: true} }

// Insecure reports whether --insecure is set.
func (s Security) Insecure() bool { return s.insecure }

// Open returns the key of a server: that of --tls, nil with --insecure, and otherwise a key of this
// account with the server's identity. addresses are as in CheckLoopback.
func (s Security) Open(id keys.Identity, addresses ...string) (*keys.Ring, error) {
	switch {
	case s.Dir != "" && s.insecure:
		return nil, failure.Usagef("--tls and --insecure contradict each other: give one, and see %s and %s", keys.Variable, keys.InsecureVariable)
	case s.Dir != "" || s.insecure:
		return OpenKey(s.Dir, id.Role)
	}
	if err := CheckLoopback(addresses...); err != nil {
		return nil, err
	}
	ring, err := keys.ThisAccount().Key(id)
	return ring, failure.Usage(err)
}

// CheckLoopback returns an error unless a server can use its account's keys. addresses are those that
// it listens on or dials, as host:port or URLs.
func CheckLoopback(addresses ...string) error {
	for _, list := range addresses {
		for address := range strings.SplitSeq(list, ",") {
			if host, shown := hostOf(strings.TrimSpace(address)); shown != "" && !loopback(host) {
				return failure.Usagef("%s is not on this machine's loopback, and other machines do not have this account's keys: use `coordinator serve --init` and its tokens, give --tls DIR (see `coordinator keys --help`), or --insecure in a network that you trust", shown)
			}
		}
	}
	return nil
}

// OpenKey returns a valid key with one of the roles, or nil if dir is "".
func OpenKey(dir string, roles ...keys.Role) (*keys.Ring, error) {
	if dir == "" {
		return nil, nil
	}
	ring, err := keys.OpenValid(dir, roles...)
	if errors.Is(err, keys.ErrClock) { // not a wrong setting: systemd tries again, until the clock is set
		return nil, fmt.Errorf("--tls %s: %w", platform.Quote(dir), err)
	} else if err != nil {
		return nil, failure.Usagef("--tls %s: %w", platform.Quote(dir), err)
	}
	return ring, nil
}

// hostOf also returns the address without a password. A malformed one is reported where it is used.
func hostOf(address string) (host, shown string) {
	if host, _, err := net.SplitHostPort(address); err == nil && !strings.ContainsAny(address, "/@") {
		return host, address
	}
	if net.ParseIP(address) != nil {
		return address, address
	}
	if !strings.Contains(address, "://") {
		address = "//" + address
	}
	u, err := url.Parse(address)
	if err != nil {
		return "", ""
	}
	return u.Hostname(), u.Host
}

func loopback(host string) bool {
	ctx, cancel := context.WithTimeout(context.Background(), 2*time.Second)
	defer cancel()
	found, err := net.DefaultResolver.LookupIPAddr(ctx, host)
	return err == nil && !slices.ContainsFunc(found, func(a net.IPAddr) bool { return !a.IP.IsLoopback() })
}

// KeepConnected keeps a server's connections to the coordinators up and its key fresh, while
// work runs. Then it closes cl.
func KeepConnected(ctx context.Context, cl *client.Client, log *zap.Logger, work func() error) error {
	ctx, stop := context.WithCancel(ctx)
	var keeping sync.WaitGroup
	keeping.Go(func() { cl.KeepUp(ctx) })
	keeping.Go(func() { cl.KeepKey(ctx, func(err error) { log.Warn("refresh the key", zap.Error(err)) }) })
	err := work()
	stop()
	keeping.Wait()
	return errors.Join(err, cl.Close())
}

// CheckAddress returns an error if a flag is set and its value is not an address.
func CheckAddress(flag, address string) error {
	if address == "" {
		return nil
	}
	_, _, err := HostPort(flag, address)
	return err
}

// HostPort splits an address. Its port must be a number.
func HostPort(flag, address string) (string, int, error) {
	host, text, err := net.SplitHostPort(address)
	port, notNumber := strconv.Atoi(text)
	if err != nil || notNumber != nil || port < 0 || port > 65535 {
		return "", 0, failure.Usagef("%s %q: want host:port, such as 127.0.0.1:7070", flag, address)
	}
	return host, port, nil
}

// DefaultCluster is the name of a cluster without --cluster.
const DefaultCluster = "convoy"

// ClusterFlag adds --cluster.
func ClusterFlag(flags *pflag.FlagSet, name *string) {
	flags.StringVar(name, "cluster", DefaultCluster, "name of the cluster, the same for all processes")
	help.Membership.Add(flags, "cluster")
}
