package runs

import (
	"fmt"
	"path/filepath"

	"convoy/internal/formats/rundir"
	"convoy/keys"
)

// The names of the cluster in a run's folder, and of its coordinator.
const (
	ClusterName = "convoy"
	ReplicaID   = "r1"
)

// ProvideKeys returns the authority and the coordinator's key of a run that other machines take part
// in, and makes them the first time. They stay in the run's folder, so the machines that have joined
// return by themselves after a resume, but cannot join another run.
func ProvideKeys(run string) (a *keys.Authority, ring *keys.Ring, err error) {
	dir := filepath.Join(run, rundir.Key)
	if a, err = keys.InitOrOpen(filepath.Join(run, rundir.Authority)); err == nil {
		err = a.Provide(dir, keys.Identity{Role: keys.Coordinator, Name: ReplicaID})
	}
	if err == nil {
		ring, err = keys.Open(dir)
	}
	if err != nil {
		return nil, nil, fmt.Errorf("keys for sharing the run: %w", err)
	}
	return a, ring, nil
}
