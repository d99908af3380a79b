// Package stories tests whole clusters in one process. They share a package, and so one test
// program, because a story can compute while others wait for elections and timeouts.
//
// A file's name begins with its subject:
//
//   - onehash: a job has one digest with any number of workers, threads and replicas, any
//     network, any wire format, and much or little memory.
//   - faults: the digest stays the same when processes die, hang, compute wrongly or send
//     garbage, and when disks fill up or corrupt files.
//   - members: people pause and cancel jobs, change the replicas, and misconfigure workers.
//   - backup: backups of running clusters, and the clusters that restore them.
//   - cleanup: deletions reach the disks, and clusters with many jobs stay fast.
package stories

import (
	"testing"

	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

func TestMain(m *testing.M) { clustertest.Main(m) }

// A tier says where a case of a table runs. The race detector needs one case for each piece of
// concurrent code.
type tier int

const (
	long        tier = iota // in `make test-long`
	longAndRace             // also in `make race`
	quick                   // in `go test ./...` and `make race`
)

// runIn skips a case outside its tier.
func runIn(t *testing.T, in tier) {
	t.Helper()
	if in == longAndRace {
		skip.Long(t, skip.Race)
	} else {
		skip.Case(t, in == quick)
	}
}
