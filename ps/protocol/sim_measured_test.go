package protocol

import (
	"slices"
	"strings"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// measured is I7 for the metrics of a row. It lacks them only if a worker of an earlier release has
// computed a part, which no job with several labels allows.
func (v *invariants) measured(r *simDriver, row *api.LedgerRow) {
	want := r.job.truth[row.Step+1].measured
	earlier := func(k *simWorker) bool { return k.earlier && slices.Contains(row.Workers, k.id) }
	if slices.ContainsFunc(v.sim.workers, earlier) {
		if want = nil; r.job.recipe.Data.Several() {
			v.sim.violated("I7: a worker of an earlier release computes step %d of %s", row.Step, r.job.id)
		}
	}
	if !proto.Equal(row.Measured, want) {
		v.sim.violated("I7: step %d is committed with metrics %v, want %v", row.Step, row.Measured, want)
	}
}

// secondIsEarlier gives the second worker an earlier release.
func secondIsEarlier(sim *simulation) { sim.workers[1].earlier, sim.occurred = true, 1 }

// onlyEarlierAtFirst leaves a job with a worker of an earlier release for a while. The job must say
// why it waits.
func onlyEarlierAtFirst(sim *simulation) {
	sim.workers[0].earlier = true
	var look func()
	look = func() {
		l := sim.leader()
		if l == nil || l.machineOf(sim.id) == nil || !l.machineOf(sim.id).IsLeader() || !strings.Contains(l.machineOf(sim.id).leader.waitReason(), upgradeWorkerAdvice) {
			sim.after(workerAllocationInterval, look)
			return
		}
		sim.occurred, sim.workers[0].earlier = 1, false
	}
	look()
}
