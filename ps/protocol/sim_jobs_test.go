package protocol

import (
	"cmp"
	"fmt"
	"time"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/job"
	"convoy/test/toyjob"
)

// simJob is a job, what its user does, and what the invariants know of it.
type simJob struct {
	sim    *simulation
	id     string
	recipe job.Recipe
	submit *api.JobSubmit
	trial  bool
	stops  int          // epochs after which its sweep must stop it; 0: never
	seq    job.Sequence // with its early stop
	truth  []truth

	inLog, cancelled bool
	submittedAt      time.Duration
	endingSince      time.Duration // when a replica first applied its Ending
	fails            string        // a part of the reason with which it must fail, or ""
	rows             []*api.LedgerRow
	publishedAt      []time.Duration     // when each gradient was first available
	publishedBy      [][]string          // the voters of that moment
	voters           map[int][]simMember // when a step was proposed
}

// addJob adds a job whose states differ from those of all others. It takes one byte of memory.
func (sim *simulation) addJob(epochs, microBatches int) *simJob {
	n := len(sim.jobs) + 1
	j := &simJob{sim: sim, id: fmt.Sprint("job-", n), recipe: toyjob.Recipe(microBatches), voters: map[int][]simMember{}}
	j.recipe.Epochs = epochs
	if sim.scenario.roundTime > 0 || sim.scenario.drawsRounds {
		toyjob.LocalSteps(&j.recipe, 2+sim.rng.IntN(3))
	}
	j.recipe.Optimizer.LR /= float32(n)
	j.submit = &api.JobSubmit{Job: j.id, CheckpointEvery: uint64(sim.rng.IntN(4)), CheckpointBest: job.MetricLoss, Needs: &api.Needs{Coordinator: 1}}
	sim.jobs = append(sim.jobs, j)
	return j
}

// complete derives what follows from the recipe.
func (j *simJob) complete() {
	if j.sim.scenario.validates {
		j.recipe.Data.Val, j.recipe.Data.Test = j.recipe.Data.Test, 7
	}
	j.seq = j.recipe.Sequence()
	if j.epochs() < j.recipe.Epochs {
		j.seq.Stop = j.epochs() * j.seq.PerEpoch()
	}
	j.truth = simTruth(j.recipe, j.seq.Stop)
	j.truth = j.truth[:cmp.Or(j.stops*j.seq.PerEpoch(), j.seq.Len())+1]
	j.submit.Recipe, j.submit.Needs.Blocks = j.recipe.Canonical(), uint32(j.recipe.MicroBatches/j.recipe.Unit())
}

// randomJobs adds one to three jobs, or a sweep and at most one job, and has users delete some.
func randomJobs(sim *simulation) {
	sim.room = []int64{0, 0, 2, 3}[sim.rng.IntN(4)]
	n := 1 + sim.rng.IntN(3)
	if sim.chance(0.25) {
		sim.addSweep(sim.between(0, simFaulty))
		n /= 3
	}
	for range n {
		j := sim.addJob(1+sim.rng.IntN(2), 4<<sim.rng.IntN(2)).submitAfter(sim.between(0, simFaulty))
		s := j.submit
		s.Priority, s.Owner, s.Needs.Coordinator = int32(sim.rng.IntN(3)-1), []string{"", "ada"}[sim.rng.IntN(2)], uint64(1+sim.rng.IntN(2))
		if sim.chance(0.25) {
			s.WorkersMin = uint32(1 + sim.rng.IntN(len(sim.workers)))
		}
		if sim.chance(0.25) {
			s.WorkersMax = max(1, s.WorkersMin)
		}
		if sim.chance(0.1) {
			sim.after(sim.between(0, simFaulty), j.cancelJob)
		}
	}
	for range sim.rng.IntN(4) {
		sim.after(sim.between(time.Second, 2*simFaulty), sim.deleteAll)
	}
	randomReserves(sim)
}

// addSweep adds three trials, of which one continues after the first epoch. The toy job's
// accuracy is best with two micro-batches.
func (sim *simulation) addSweep(at time.Duration) {
	part := &api.SweepPart{Last: true, Sweep: &api.SweepRecord{
		Sweep: "sweep", Plan: &api.SweepPlan{Metric: job.MetricAccuracy, Rungs: []*api.Rung{{Epochs: 1, Keep: 1}}},
	}}
	var j *simJob
	for _, place := range sim.rng.Perm(3) {
		j = sim.addJob(2, 2<<place)
		j.trial, j.stops = true, min(place, 1)
		part.Jobs, part.Sweep.Trials = append(part.Jobs, j.submit), append(part.Sweep.Trials, &api.Trial{})
	}
	sim.after(at, func() { j.submitAs(&api.Entry{Body: &api.Entry_SweepPart{SweepPart: part}}) })
}

func (j *simJob) entry() *api.Entry {
	return &api.Entry{Body: &api.Entry_JobSubmit{JobSubmit: j.submit}}
}

func (j *simJob) submitAfter(d time.Duration) *simJob {
	j.sim.after(d, func() { j.submitAs(j.entry()) })
	return j
}

// submitAs repeats an entry until the job is in the log.
func (j *simJob) submitAs(e *api.Entry) {
	if j.inLog {
		return
	}
	j.sim.userDecides("submits "+j.id, func(*simReplica) *api.Entry {
		if j.inLog {
			return nil
		}
		j.submittedAt = j.sim.now
		return e
	})
	j.sim.after(2*time.Second, func() { j.submitAs(e) }) // a leader that dies gives no answer
}

// deleteAll has a user try to delete all jobs, whether they have ended or not.
func (sim *simulation) deleteAll() {
	all := &api.JobDelete{}
	for _, j := range sim.jobs {
		all.Jobs = append(all.Jobs, j.id)
	}
	sim.userDecides("deletes all jobs", func(*simReplica) *api.Entry { return &api.Entry{Body: &api.Entry_JobDelete{JobDelete: all}} })
}

// cancelJob has a user cancel the job.
func (j *simJob) cancelJob() {
	j.cancelled = true
	j.decide("cancels", func(*api.JobRecord) *api.Entry {
		return &api.Entry{Body: &api.Entry_JobCancel{JobCancel: &api.JobCancel{Job: j.id}}}
	})
}

// pauseJob has a user pause the job, and resume it after a while.
func (j *simJob) pauseJob(d time.Duration) {
	j.decide("pauses", func(r *api.JobRecord) *api.Entry {
		return &api.Entry{Body: &api.Entry_JobPause{JobPause: &api.JobPause{Job: j.id, Turn: r.Turn}}}
	})
	j.sim.after(d, j.resumeJob)
}

func (j *simJob) resumeJob() {
	j.decide("resumes", func(r *api.JobRecord) *api.Entry {
		if r.Phase != api.Phase_PHASE_PAUSED && r.Phase != api.Phase_PHASE_PAUSING {
			return nil
		}
		return &api.Entry{Body: &api.Entry_JobResume{JobResume: &api.JobResume{Job: j.id, Turn: r.Turn}}}
	})
	j.sim.after(500*time.Millisecond, j.resumeJob) // a late retry of the pause may have come after it
}

// decide appends an entry that depends on the job's record, unless the job has ended.
func (j *simJob) decide(does string, entry func(*api.JobRecord) *api.Entry) {
	j.sim.userDecides(does+" "+j.id, func(l *simReplica) *api.Entry {
		if r := l.fsm.Job(j.id); r != nil && !r.Phase.Ended() {
			return entry(r)
		}
		return nil
	})
}

// userDecides has the current leader append a user's entry, unless that is nil. It tries again
// after an error.
func (sim *simulation) userDecides(does string, entry func(leader *simReplica) *api.Entry) {
	again := func() { sim.userDecides(does, entry) }
	l := sim.leader()
	if l == nil {
		sim.after(50*time.Millisecond, again)
		return
	}
	e := entry(l)
	if e == nil {
		return
	}
	sim.trace("%v: a user %s", sim.now, does)
	e.UnixNanos = int64(sim.now)
	l.raft.append(encode(e), func(err error) {
		if err != nil { // it may still be committed; the client tries again
			sim.after(100*time.Millisecond, again)
		}
	})
}

func encode(e *api.Entry) []byte {
	b, err := proto.Marshal(e)
	if err != nil {
		panic(err)
	}
	return b
}
