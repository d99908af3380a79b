package workercmd

import (
	"context"
	"errors"
	"fmt"
	"path/filepath"
	"strings"
	"time"

	"github.com/spf13/pflag"
	"go.uber.org/zap"

	"convoy/client"
	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/joining"
	"convoy/internal/system/failure"
	"convoy/internal/system/logs"
	"convoy/internal/system/sleep"
	"convoy/keys"
)

// read completes the flags from the environment, whose CONVOY_JOIN may be meant for this machine's
// coordinator.
func (f *options) read(flags *pflag.FlagSet) error {
	joinTyped, tokenTyped := flags.Changed("join"), f.token.Given()
	if err := cli.FromEnvironment(flags); err != nil {
		return err
	}
	if !joinTyped && (flags.Changed("addr") || flags.Changed("nats")) {
		f.join = ""
	}
	switch {
	case f.join == "" && tokenTyped:
		return failure.Usagef("--token without --join: give the address of a coordinator, as in the line that has the token")
	case f.join != "" && flags.Changed("insecure") && f.security.Insecure():
		return failure.Usagef("--join always uses TLS: leave out --insecure, or use --addr and --nats for a cluster without keys")
	}
	return nil
}

// joinCluster finds or gets the key for --join, and sets the flags that follow from it. With --tls
// there is no membership.
func (f *options) joinCluster(ctx context.Context, log *zap.Logger) (m *joining.Membership, err error) {
	addresses, err := client.Addresses(f.join)
	if err != nil {
		return nil, failure.Usage(err)
	}
	f.addr = f.join
	if f.security.Dir != "" && !f.token.Given() {
		return nil, nil
	}
	token, err := f.token.Read(keys.Worker)
	if err != nil {
		return nil, err
	}
	dir, err := joining.Folder("workers")
	if err != nil {
		return nil, err
	}
	if token == nil {
		return savedMembership(ctx, addresses, log)
	}
	m, _, err = joining.Application{
		Dir: filepath.Join(dir, fmt.Sprintf("%x", token.CAPin[:8])), Addresses: addresses, Token: *token, Suggested: joining.MachineName(), Log: log,
	}.Join(ctx)
	return m, err
}

// savedMembership returns the membership that has one of the addresses, or else the one whose cluster
// has moved there. It waits until a server answers.
func savedMembership(ctx context.Context, addresses []string, log *zap.Logger) (*joining.Membership, error) {
	if m := joining.Worker(addresses); m != nil {
		m.Typed = addresses
		return m, nil
	}
	seldom := logs.Seldom(log, time.Minute)
	for _, m := range joining.Workers() {
		err := m.IsAt(ctx, addresses)
		for ; errors.Is(err, joining.ErrNoAnswer); err = m.IsAt(ctx, addresses) {
			seldom.Warn("waiting for a coordinator at a new address", zap.String("address", strings.Join(addresses, ",")), zap.String("advice", "start it; a cluster that this user has not joined needs --token"))
			if !sleep.For(ctx, time.Second) {
				return nil, ctx.Err()
			}
		}
		if err == nil {
			m.Typed = addresses
			_ = m.Save() // else the next start looks for it again
			return m, nil
		}
	}
	return nil, failure.Usagef("this user has no key for the cluster at %s: add --token with a token from `coordinator token create` or `train --share`", addresses[0])
}
