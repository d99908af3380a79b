package protocol

import (
	"strings"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// measured is I7 for the metrics of a row.
func (v *invariants) measured(r *simDriver, row *api.LedgerRow) {
	want := r.job.truth[row.Step+1].measured
	if !proto.Equal(row.Measured, want) {
		v.sim.violated("I7: step %d is committed with metrics %v, want %v", row.Step, row.Measured, want)
	}
}

// tooOldAtFirst leaves a job with a worker of release 7 for a while. The worker must get no work, and
// the job must say why it waits.
func tooOldAtFirst(sim *simulation) {
	sim.workers[0].tooOld = true
	var look func()
	look = func() {
		l := sim.leader()
		if l == nil || !strings.Contains(l.dispatcher.OutOfServiceNote(sim.id), "too old") {
			sim.after(workerAllocationInterval, look)
			return
		}
		sim.occurred, sim.workers[0].tooOld = 1, false
	}
	look()
}
