package train

import (
	"cmp"
	"context"
	"fmt"
	"path/filepath"

	"convoy/client"
	"convoy/coordinator"
	"convoy/internal/cluster/admission"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/runs/rundir"
	"convoy/keys"
)

// replicaID is the name of a run's coordinator.
const replicaID = "r1"

// share makes cfg serve Options.Share. The authority stays in the run's folder, so the machines that
// have joined return by themselves after a resume, but cannot join another run.
func (s *session) share(cfg *coordinator.Config) (*keys.Authority, error) {
	dir := filepath.Join(s.Dir, rundir.Key)
	a, err := keys.InitOrOpen(filepath.Join(s.Dir, rundir.Authority))
	if err == nil {
		err = a.Provide(dir, keys.Identity{Role: keys.Coordinator, Name: replicaID})
	}
	if err == nil {
		cfg.Keys, err = keys.Open(dir)
	}
	if err != nil {
		return nil, fmt.Errorf("keys for sharing the run: %w", err)
	}
	cfg.OnePort, cfg.Listener, cfg.Embedded = true, s.Share, &embedded.Options{}
	return a, nil
}

// invite reports a token for workers. It lasts long, because a run may take days.
func (s *session) invite(ctx context.Context, cl *client.Client, a *keys.Authority) error {
	_, err := cl.EnableTokens(ctx, a)
	token, failed := cl.CreateToken(ctx, keys.Worker, 7*admission.DefaultValid, 0)
	if err = cmp.Or(err, failed); err == nil {
		s.emit(Shared{token})
	}
	return err
}

// workerID returns the ID of this process's worker number n, from 1. The run's key covers only
// names that begin with its own.
func (s *session) workerID(n int) string {
	if s.Share != nil {
		return fmt.Sprintf("%s-w%d", replicaID, n)
	}
	return fmt.Sprintf("w%d", n)
}
