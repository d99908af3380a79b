package protocol

import (
	"fmt"
	"maps"
	"strings"
	"time"

	"convoy/internal/cluster/bus"
	"convoy/test/toyjob"
	"convoy/worker"
)

// adders says who adds the sums of a scenario.
type adders int

const (
	leaderAdds adders = iota + 1
	workersAdd
)

func init() {
	maps.Copy(scenarios, linkScenarios)
	maps.Copy(mutationCases, linkMutations)
}

var linkScenarios = map[string]scenario{
	"an owner dies in the middle of a sum": withAllReduce(func(sim *simulation) {
		sim.atPart(func(owner *process) { owner.crash(3 * time.Second) })
	}, allReduceThroughout),
	"the leader dies in the middle of a sum": withAllReduce(func(sim *simulation) {
		sim.atPart(func(*process) { sim.leader().crash(2 * time.Second) })
	}, nothingRedoneTwice),
	"NATS fails in the middle of a sum": withAllReduce(func(sim *simulation) {
		sim.atPart(func(*process) { sim.natsFails(time.Second) })
	}, nothingRedone),
	"an owner's connections break for a moment": withAllReduce(func(sim *simulation) {
		sim.atPart(func(owner *process) {
			sim.after(0, func() { sim.isolate(owner, 50*time.Millisecond, directNet) })
		})
	}, allReduceThroughout),
	"a firewall closes a worker's port": withAllReduce(func(sim *simulation) {
		sim.atPart(func(owner *process) { sim.isolate(owner, time.Hour, directNet) })
	}, briefWaits),
	"a worker sends wrong chunks and hangs": withAllReduce(func(sim *simulation) {
		sim.atPart(func(*process) { sim.workers[0].hangs = true })
	}, allReduceThroughout),
	"addends overtake the row before them": withAllReduce(func(sim *simulation) {
		sim.atPart(func(owner *process) {
			rows := route{&sim.leader().process, owner, bus.JobBroadcastSubject(simCluster, toyjob.ID), true}
			sim.lastAt[rows] = sim.now + 200*time.Millisecond
		})
	}, func(sim *simulation) string { return sim.traffic.stalled }),
	"addends arrive under the next plan": {
		replicas: 3, workers: 4, microBatches: 8, chunk: 1, calm: true, together: true, adders: workersAdd, script: delayAddends,
	},
	"an owner adds wrongly in a job with audits": {
		replicas: 3, workers: 4, calm: true, adders: workersAdd, audit: 1,
		script: func(sim *simulation) { sim.occurred, sim.workers[0].addsWrongly = 1, true },
	},
	"links to the leader are slow":   slowLinks(leaderAdds),
	"links between workers are slow": slowLinks(workersAdd),
}

var linkMutations = map[string]mutation{
	"owners add from left to right":   {"", func(p *scenario) { p.adders, p.workerRules.SumLeftToRight = workersAdd, true }, "I2: "},
	"owners add rounded sums exactly": {"", func(p *scenario) { p.adders, p.workerRules.SkipBF16Rounding = workersAdd, true }, "I2: "},
	"addends of earlier plans accepted": {
		"addends arrive under the next plan", func(p *scenario) { p.workerRules.AcceptStalePlanChunks = true }, "I2: ",
	},
	"early addends dropped": {
		"addends overtake the row before them", func(p *scenario) { p.workerRules.DropEarlyChunks = true }, "stalled: ",
	},
	"owners add the planned results, whichever count": {
		"a worker sends wrong chunks and hangs", func(p *scenario) { p.mutations.keepStaleAllReduceSources = true }, "I2: ",
	},
	"parts of earlier plans kept": {
		"a worker sends wrong chunks and hangs", func(p *scenario) { p.mutations.keepStaleReducedChunks = true }, "I2: ",
	},
	"a stalled exchange is not repeated": {
		"an owner's connections break for a moment", func(p *scenario) { p.mutations.skipAllReduceRetry = true }, "I6: nothing has moved",
	},
	"workers add in a job with audits": {
		"an owner adds wrongly in a job with audits", func(p *scenario) { p.mutations.allReduceDespiteAudits = true }, "I2: ",
	},
	"results sent again without a probe": {
		"links to the leader are slow", func(p *scenario) { p.workerRules.ResendWithoutLossProbe = true }, "waste: ",
	},
	"timeouts that ignore queues": {
		"links to the leader are slow", func(p *scenario) { p.mutations.ignoreQueueingDelay = true }, "waste: ",
	},
}

// withAllReduce is a scenario in which four workers add the sums from the start.
func withAllReduce(script func(*simulation), demand func(*simulation) string) scenario {
	return scenario{replicas: 3, workers: 4, microBatches: 8, chunk: 7, calm: true, together: true, adders: workersAdd, script: script, demand: demand}
}

// delayAddends holds up all that workers send to each other, while one of them leaves. Its nodes go
// to the others, so a late addend's source can be another node of its sender under the next plan.
// That depends on the shares, so it is repeated twice a second.
func delayAddends(sim *simulation) {
	var next time.Duration
	sim.inject = func(_ *process, a any) bool {
		if s, ok := a.(worker.SendDirect); !ok || s.Message.GetAddend() == nil || sim.now < next {
			return false
		}
		sim.occurred, next = 1, sim.now+500*time.Millisecond
		for _, from := range sim.workers {
			for _, to := range sim.workers {
				sim.lastAt[route{from: &from.process, to: &to.process}] = sim.now + 200*time.Millisecond
			}
		}
		sim.after(0, func() { sim.workers[sim.rng.IntN(len(sim.workers))].leave(100 * time.Millisecond) })
		return false
	}
}

// atPart causes a fault once, just before an owner sends a mean.
func (sim *simulation) atPart(do func(owner *process)) {
	step, skip := 1+int(sim.trainingStep()), sim.rng.IntN(4)
	sim.inject = func(p *process, a any) bool {
		if s, ok := a.(worker.SendDirect); ok && s.Message.GetPart() != nil && s.Step >= step {
			if skip--; skip < 0 {
				sim.occurred, sim.inject = 1, nil
				do(p)
			}
		}
		return false
	}
}

// allReduceThroughout demands that no result went to the leader.
func allReduceThroughout(sim *simulation) string {
	if sim.traffic.toLeader > 0 {
		return fmt.Sprintf("the leader was sent %d floats of results", sim.traffic.toLeader)
	}
	return ""
}

// slowLinks is a scenario in which a gradient takes longer over one link than any timeout.
func slowLinks(by adders) scenario {
	return scenario{
		replicas: 3, workers: 4, microBatches: 4, chunk: 2, calm: true, together: true, adders: by,
		floatTime: 400 * time.Millisecond / toyjob.Floats,
		script:    func(sim *simulation) { sim.occurred = 1 },
		demand:    func(sim *simulation) string { return sim.traffic.waste },
	}
}

// traffic watches what processes send.
type traffic struct {
	toLeader int            // floats of results
	floats   map[uint64]int // of results, by step
	stalled  string         // an exchange was repeated
	waste    string         // the first thing that a cluster without faults does not need
}

func (v *traffic) see(p *process, action any) {
	switch a := action.(type) {
	case Send:
		if partial := a.Message.GetPartial(); partial != nil && !partial.Answers {
			v.toLeader += len(a.Message.Data)
			v.result(p, partial.Step, a.Message)
		}
	case worker.SendDirect:
		if addend := a.Message.GetAddend(); addend != nil {
			v.result(p, addend.Step, a.Message)
		}
	case JobLogLine:
		if strings.Contains(a.Text, "were lost") {
			v.stalled = fmt.Sprintf("%v: stalled: %s", p.sim.now, a.Text)
		}
	case worker.FetchGradient:
		if a.Step > 0 { // a worker that seemed gone during the first step was not sent its gradient
			v.wasted(p, "fetches what is on its way")
		}
	case FetchGradient, FetchState:
		v.wasted(p, "fetches what is on its way")
	}
}

func (v *traffic) result(p *process, step uint64, m bus.Message) {
	if v.floats[step] += len(m.Data); v.floats[step] > len(p.sim.workers)*toyjob.Floats {
		v.wasted(p, "sends more than one result for each worker")
	}
}

func (v *traffic) wasted(p *process, what string) {
	if v.waste == "" && p.sim.mostAdvanced() > 0 { // the first step measures the links
		v.waste = fmt.Sprintf("%v: waste: %s %s", p.sim.now, p.id, what)
	}
}
