package train

import (
	"cmp"
	"context"
	"fmt"

	"convoy/client"
	"convoy/internal/cluster/admission"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/coordinator"
	"convoy/internal/runs"
	"convoy/keys"
)

// share makes cfg serve Options.Share.
func (s *session) share(cfg *coordinator.Config) (a *keys.Authority, err error) {
	a, cfg.Keys, err = runs.ProvideKeys(s.Dir)
	cfg.OnePort, cfg.Listener, cfg.Embedded = true, s.Share, &embedded.Options{}
	return a, err
}

// invite reports a token for workers. It lasts long, because a run may take days.
func (s *session) invite(ctx context.Context, cl *client.Client, a *keys.Authority) error {
	_, err := cl.EnableTokens(ctx, a)
	token, failed := cl.CreateToken(ctx, keys.Worker, 7*admission.DefaultTokenLifetime, 0)
	if err = cmp.Or(err, failed); err == nil {
		s.emit(Shared{token})
	}
	return err
}

// workerID returns the ID of this process's worker number n, from 1. The run's key covers only
// names that begin with its own.
func (s *session) workerID(n int) string {
	if s.Share != nil {
		return fmt.Sprintf("%s-w%d", runs.ReplicaID, n)
	}
	return fmt.Sprintf("w%d", n)
}
