package ps

import "convoy/api"

// Sweep returns a sweep's record, or nil. Callers must not change it.
func (s *clusterStatus) Sweep(id string) *api.SweepRecord { return s.control.Sweep(id) }

// Sweeps returns the records of all sweeps in the order of their submission.
func (s *clusterStatus) Sweeps() []*api.SweepRecord { return s.control.Sweeps() }
