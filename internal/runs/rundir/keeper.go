package rundir

import (
	"os"
	"path/filepath"
	"slices"
)

var (
	// served are the entries of every folder, trained those that only runs and sweeps have.
	served  = []string{Lock, Identity, Raft, RaftSeal, Snapshots, Reserve, Restoring, Restored, Data, Jobs}
	trained = []string{JobFile, About, Labels, Result, Model, Best, Log, Cache, Plan, Table}
)

// Keeper returns "run", "sweep" or "coordinator's data" if dir is such a folder and has, or will
// have, an entry of this name. Otherwise it returns "". Unlike IsRun it wants more than job.yaml,
// which users' own folders have too.
func Keeper(dir, entry string) string {
	if !slices.Contains(served, entry) && !slices.Contains(trained, entry) {
		return ""
	}
	has := func(names ...string) bool {
		return !slices.ContainsFunc(names, func(name string) bool {
			_, err := os.Stat(filepath.Join(dir, name))
			return err != nil
		})
	}
	cluster := has(Identity, Raft) || has(Identity, Lock) || has(Restoring, Lock) || has(Restored, Lock)
	switch {
	case IsSweep(dir):
		return "sweep"
	case IsRun(dir) && (cluster || has(About, Result) || hasLedger(dir)):
		return "run"
	case cluster && slices.Contains(served, entry):
		return "coordinator's data"
	}
	return ""
}

func hasLedger(dir string) bool {
	jobs, _ := os.ReadDir(filepath.Join(dir, Jobs)) // none if it cannot be read
	return slices.ContainsFunc(jobs, func(e os.DirEntry) bool {
		_, err := os.Stat(Ledger(Job(dir, e.Name())))
		return err == nil
	})
}
