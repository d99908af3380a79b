package protocol

import (
	"fmt"
	"slices"
	"testing"
	"time"

	"convoy/api"
	"convoy/internal/cluster/bus"
	"convoy/internal/test/skip"
	"convoy/test/toyjob"
)

var scenarios = map[string]scenario{
	"leader and worker die between the chunks of a gradient": {
		replicas: 3, workers: 3, chunk: 7, calm: true, script: func(sim *simulation) {
			step, chunk := sim.trainingStep(), uint32(1+sim.rng.IntN(5))
			sim.inject = func(p *process, a any) bool {
				if c := gradientChunk(a); c == nil || c.Step != step || c.Chunk != chunk {
					return false
				}
				sim.occurred, sim.inject, p.downtime = 1, nil, 2*time.Second
				sim.workers[sim.rng.IntN(3)].crash(time.Second)
				return true
			}
		},
	},
	"leader dies with a gradient that workers alone hold": {
		replicas: 3, chunk: 7, calm: true, together: true, script: orphanGradient,
		demand: nothingRedone,
	},
	"leader dies at the final test of a job with several labels that stops early": {
		replicas: 3, calm: true, validates: true, several: true, stopsEarly: true, script: dieAtTest,
	},
	"the log lags in a job with several labels": {
		replicas: 1, calm: true, validates: true, several: true, script: func(sim *simulation) { sim.occurred, sim.replicas[0].lag = 1, 200*time.Millisecond },
	},
	"a job waits until its worker is upgraded": {
		replicas: 1, workers: 1, calm: true, script: tooOldAtFirst,
	},
	"a replica that lags wins the election": {
		replicas: 3, chunk: toyjob.Floats, workers: 2, calm: true, script: laggard,
	},
	"leader publishes while no replica hears it, and dies": {
		replicas: 3, workers: 2, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) { sim.publishUnheard(500 * time.Millisecond) })
		},
	},
	"leader dies and is back with nothing before the election": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) { sim.forget(l, 100*time.Millisecond) })
		},
	},
	"a replica loses its disk while one lags and one is away": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) { sim.loseWitness(l, 300*time.Millisecond, 3*time.Second) })
		},
	},
	"two replicas lose their disks while the third is away": {
		replicas: 3, calm: true, script: func(sim *simulation) { sim.atLeader(sim.loseMajority) },
	},
	"leader is cut off from Raft alone and leads on for its lease": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) { sim.isolate(&l.process, 1500*time.Millisecond, raftNet) })
		},
	},
	"leader freezes past its lease and goes on": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) { l.freeze(sim.between(simLease, 3*time.Second)) })
		},
	},
	"leader has Raft but no NATS": {
		replicas: 3, workers: 2, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) {
				sim.cutNATS(&l.process, 4*time.Second, sim.chance(0.5), true)
				sim.after(3*time.Second, func() {
					if sim.leader() == l && !sim.ended() {
						sim.violated("%s leads on without NATS", l.id)
					}
				})
			})
		},
	},
	"Raft and NATS split five replicas in different ways": {
		replicas: 5, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) {
				for i := range 2 {
					sim.cutNATS(&sim.replicas[i].process, 2*time.Second, true, true)
					sim.isolate(&sim.replicas[3+i].process, 2*time.Second, raftNet)
				}
			})
		},
	},
	"an entry that a minority took is lost with its leader": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			step := sim.trainingStep()
			sim.inject = func(p *process, a any) bool {
				if propose, ok := a.(Propose); ok && propose.Entry.GetStepCommit().GetFirst() >= step {
					sim.inject = nil
					sim.isolate(p, 2*time.Second, raftNet)
				}
				return false
			}
		},
		demand: func(sim *simulation) string {
			sim.occurred = min(sim.invariants.overwritten, 1)
			return ""
		},
	},
	"a rolling restart without memory": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) { sim.rollingRestart(300 * time.Millisecond) })
		},
		demand: nothingRedoneTwice,
	},
	"all replicas lose power": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) { sim.powerLoss(300 * time.Millisecond) })
		},
	},
	"all replicas lose power and their newest checkpoints": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) {
				for _, r := range sim.replicas {
					clear(r.drivers[0].disk)
				}
				sim.powerLoss(300 * time.Millisecond)
			})
		},
	},
	"all replicas lose power in a job that stops early": {
		replicas: 3, calm: true, stopsEarly: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) { sim.powerLoss(300 * time.Millisecond) })
		},
	},
	"the leader dies as it publishes the test of a job that stops early": {
		replicas: 3, calm: true, stopsEarly: true, validates: true, script: dieAtTest,
	},
	"two replicas are away in turn at the end of a job with a final test": {
		replicas: 3, calm: true, validates: true, diskTime: 300 * time.Millisecond, script: passOverModel,
	},
	"disks are slower than epochs, and the leader dies": {
		replicas: 3, calm: true, diskTime: 700 * time.Millisecond, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) { l.crash(time.Second) })
		},
	},
	"leader dies before it records the best checkpoint": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			sim.inject = func(p *process, a any) bool {
				if e, _ := a.(Propose); int(e.Entry.GetCheckpointRecord().GetStep()) != sim.bestStep() {
					return false
				}
				sim.occurred, sim.inject, p.downtime = 1, nil, time.Second
				return true
			}
		},
	},
	"a replica without the best checkpoint is elected at the end": {
		replicas: 5, calm: true, diskTime: 700 * time.Millisecond, script: electWithoutBest,
	},
	"every disk is full for a while": {
		replicas: 3, calm: true, script: func(sim *simulation) {
			for _, r := range sim.replicas {
				r.diskFull = true
				sim.after(5*time.Second, func() { r.diskFull = false; sim.occurred = 1 })
			}
		},
	},
	"the last batch is smaller than the micro-batches": {
		workers: 3, microBatches: 16, script: func(sim *simulation) {
			empty := 0
			for m := range 16 {
				if low, high := sim.recipe.Sequence().Positions(3, m); low == high {
					empty++
				}
			}
			sim.occurred = min(empty, 1)
		},
	},
	"workers come and go at every step": {
		replicas: 3, workers: 3, calm: true, script: func(sim *simulation) {
			for at := 500 * time.Millisecond; at < simFaulty; at += sim.between(20*time.Millisecond, 150*time.Millisecond) {
				k := sim.workers[sim.rng.IntN(3)]
				sim.after(at, func() { sim.occurred = 1; k.leave(sim.between(10*time.Millisecond, 300*time.Millisecond)) })
			}
		},
	},
	"a user cancels while a gradient is published": {
		replicas: 3, chunk: 7, calm: true, script: func(sim *simulation) {
			step := sim.trainingStep()
			sim.inject = func(_ *process, a any) bool {
				if c := gradientChunk(a); c != nil && c.Step == step {
					sim.inject, sim.occurred = nil, 1
					sim.cancelJob()
				}
				return false
			}
		},
	},
	"a user pauses while a gradient is published, and resumes": {
		replicas: 3, chunk: 7, calm: true, script: func(sim *simulation) {
			step := sim.trainingStep()
			sim.inject = func(_ *process, a any) bool {
				if c := gradientChunk(a); c != nil && c.Step == step {
					sim.inject, sim.occurred = nil, 1
					sim.pauseJob(sim.between(time.Millisecond, time.Second))
				}
				return false
			}
		},
	},
	"a worker joins with a state of another history": {
		replicas: 3, workers: 2, calm: true, script: otherHistory,
	},
	"every replica is replaced in turn": {
		replicas: 3, workers: 2, calm: true, script: replaceAll,
	},
	"replicas come and go, whatever else goes wrong": {
		workers: 2, script: func(sim *simulation) {
			sim.occurred = 1
			for at := 200 * time.Millisecond; at < simFaulty; at += sim.between(100*time.Millisecond, time.Second) {
				sim.after(at, func() { sim.changeMembers(sim.replicas[sim.rng.IntN(len(sim.replicas))]) })
			}
		},
	},
	"a removed replica hears the leader, and one that votes does not": {
		replicas: 3, workers: 2, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) {
				others := slices.DeleteFunc(slices.Clone(sim.replicas), func(r *simReplica) bool { return r == l })
				sim.remove(others[0], func() { sim.onlyRaft(others[1], time.Second) })
			})
		},
	},
	"a joining replica hears the leader, and none that votes does": {
		replicas: 3, workers: 2, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(*simReplica) {
				sim.occurred = 0
				n, voters := sim.join(), sim.replicas[:3]
				sim.until(func(l *simReplica) bool {
					if !n.status().Ready || l.raft.votes(n.id) {
						return l.raft.votes(n.id)
					}
					for _, r := range voters {
						if r != l {
							sim.onlyRaft(r, time.Second)
						}
					}
					sim.occurred = 1
					return true
				})
			})
		},
	},
	"a change of members that a minority took is lost with its leader": {
		replicas: 3, workers: 2, calm: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) {
				sim.isolate(&l.process, 1500*time.Millisecond, raftNet)
				gone := slices.IndexFunc(l.members, func(m simMember) bool { return m.id != l.id })
				l.change(slices.Delete(slices.Clone(l.members), gone, gone+1))
				sim.after(time.Second, func() { sim.join() })
			})
		},
		demand: func(sim *simulation) string {
			sim.occurred = min(sim.invariants.overwritten, 1)
			return ""
		},
	},
	"another cluster has the same name and NATS server": {
		replicas: 3, workers: 2, calm: true, script: func(sim *simulation) { sim.occurred = 1; otherCluster(sim) },
	},
	"a tenth of all messages is lost": {
		replicas: 3, workers: 4, chunk: 7, calm: true, loss: 0.1, script: func(sim *simulation) { sim.occurred = 1 }, demand: briefWaits,
	},
	"a tenth of all messages is lost, and every block is computed twice": {
		replicas: 3, workers: 4, chunk: 7, calm: true, loss: 0.1, audit: 1, script: func(sim *simulation) { sim.occurred = 1 }, demand: briefWaits,
	},
	"replicas give gradients with a bit flipped": {
		replicas: 2, workers: 2, calm: true, bitFlips: true, script: func(sim *simulation) {
			sim.atLeader(func(l *simReplica) { // it waits for its follower, which fetches each gradient
				sim.cutNATS(&sim.replicas[1-slices.Index(sim.replicas, l)].process, 3*time.Second, true, false)
			})
		},
	},
}

// replaceAll replaces all three replicas, one after the other.
func replaceAll(sim *simulation) {
	left := slices.Clone(sim.replicas)
	var next func()
	next = func() {
		if sim.occurred = len(sim.replicas) - len(left); len(left) > 0 && !sim.ended() {
			r := left[0]
			left = left[1:]
			sim.replace(r, next)
		}
	}
	sim.after(200*time.Millisecond, next)
}

// otherCluster adds the messages of a second cluster on the same NATS server. Its leader
// has the name of one here, a higher term, and plans without a job for this cluster's
// workers. Its workers have the names of those here, and other jobs.
func otherCluster(sim *simulation) {
	if sim.ended() {
		return
	}
	other := func(from string, e *api.Envelope) bus.Message {
		e.Cluster, e.From, e.Term = "uid-2", from, 99
		return bus.Message{Envelope: e}
	}
	for _, k := range sim.workers {
		if home := other("r1", &api.Envelope{Body: &api.Envelope_Plan{Plan: &api.Plan{Version: 1 << 40, Leader: "r1"}}}); k.up {
			k.later(0, func() { k.received(home) })
		}
		hello := other(k.id, &api.Envelope{Job: "other", Body: &api.Envelope_Hello{Hello: &api.Hello{Ready: true}}})
		for _, r := range sim.replicas {
			r.later(0, func() { r.received(hello) })
		}
	}
	sim.after(75*time.Millisecond, func() { otherCluster(sim) })
}

// onlyRaft leaves a replica only the connection to Raft.
func (sim *simulation) onlyRaft(r *simReplica, d time.Duration) {
	sim.cutNATS(&r.process, d, true, true)
	sim.isolate(&r.process, d, grpcNet)
}

// orphanGradient kills the leader when workers have its gradient, and no replica has heard
// of it.
func orphanGradient(sim *simulation) {
	step, out := sim.trainingStep(), false
	sim.inject = func(p *process, a any) bool {
		if out {
			sim.inject, sim.occurred, p.downtime = nil, 1, 3*time.Second
			return true
		}
		if c := gradientChunk(a); c != nil && c.Step == step && c.Chunk == 0 {
			for _, r := range sim.replicas {
				sim.cutNATS(&r.process, 300*time.Millisecond, true, false)
			}
		}
		s, ok := a.(Send)
		out = ok && s.Message.ClosingRow() != nil && s.Message.ClosingRow().Step == step
		return false
	}
}

// laggard has a replica elected that lags.
func laggard(sim *simulation) {
	sim.atLeader(func(*simReplica) {
		sim.occurred = 0
		sim.electLaggard(600 * time.Millisecond)
	})
}

// otherHistory has a worker return with the state of other gradients.
func otherHistory(sim *simulation) {
	k := sim.workers[1]
	sim.atLeader(func(*simReplica) {
		sim.occurred = 0
		k.joinsOther = true
		k.crash(20 * time.Millisecond)
	})
}

// briefWaits: lost messages are soon asked for again, however many were lost before.
func briefWaits(sim *simulation) string {
	if sim.invariants.longest > 3*time.Second {
		return fmt.Sprintf("a step took %v", sim.invariants.longest)
	}
	return ""
}

func nothingRedone(sim *simulation) string {
	if sim.invariants.redone > 0 {
		return fmt.Sprintf("%d steps were done again, though a worker had their gradients", sim.invariants.redone)
	}
	return ""
}

func nothingRedoneTwice(sim *simulation) string {
	if n := sim.invariants.redone; n > len(sim.replicas) {
		return fmt.Sprintf("%d steps were done again by %d new leaders", n, len(sim.replicas))
	}
	return ""
}

// trainingStep returns a training step in the middle of the job.
func (sim *simulation) trainingStep() uint64 {
	for {
		if t := 2 + sim.rng.IntN(len(sim.truth)-6); !sim.recipe.Sequence().At(t).Evaluation {
			return uint64(t)
		}
	}
}

// atLeader runs do at a step in the first half of the job.
func (sim *simulation) atLeader(do func(*simReplica)) {
	step := 1 + sim.rng.IntN(len(sim.truth)/2)
	var look func()
	look = func() {
		if l := sim.leader(); l != nil && int(l.status().Step) >= step && !sim.ended() {
			sim.occurred++
			do(l)
		} else {
			sim.after(5*time.Millisecond, look)
		}
	}
	look()
}

// check runs a scenario from a seed. occurred reports whether its fault did.
func (s scenario) check(seed uint64, trace func(string, ...any)) (failure string, occurred bool) {
	sim := newSimulation(seed, s, trace)
	failure = sim.run()
	if failure == "" && s.demand != nil {
		failure = s.demand(sim)
	}
	return failure, sim.occurred > 0
}

// deadly are the processes that TestDeathAtEveryAction kills.
var deadly = map[string]func(sim *simulation, p *process) bool{
	"leader": func(sim *simulation, p *process) bool { l := sim.leader(); return l != nil && p == &l.process },
	"follower": func(sim *simulation, p *process) bool {
		l := sim.leader()
		return l != nil && p == &sim.replicas[int(l.id[1]-'0')%3].process
	},
	"worker": func(sim *simulation, p *process) bool { return p == &sim.workers[0].process },
}

// TestDeathAtEveryAction kills the leader, a follower or a worker before each of its
// actions in turn, from the job's first step to its first evaluation: between the chunks
// of a gradient, before its row, an ack, a proposal, a checkpoint.
func TestDeathAtEveryAction(t *testing.T) {
	skip.Long(t)
	const seed, last = 3, 6
	for who, is := range deadly {
		t.Run(who, func(t *testing.T) {
			t.Parallel()
			actions := 0
			for n := 1; ; n++ {
				count := 0
				sim := newSimulation(seed, scenario{replicas: 3, workers: 2, microBatches: 8, chunk: 7, calm: true, script: func(sim *simulation) {
					sim.inject = func(p *process, _ any) bool {
						if most := sim.mostAdvanced(); most == 0 || most > last || !is(sim, p) {
							return false
						}
						count++
						if count == n {
							sim.inject, sim.occurred, p.downtime = nil, 1, sim.between(10*time.Millisecond, 1500*time.Millisecond)
						}
						return count == n
					}
				}}, silent)
				if failure := sim.run(); failure != "" {
					t.Errorf("death at action %d: %s", n, failure)
				}
				if sim.occurred == 0 {
					actions = count // of a run without a fault
					break
				}
				if testing.Short() {
					n += 7
				}
			}
			if actions < last {
				t.Errorf("it has %d actions in %d steps", actions, last)
			}
		})
	}
}

// TestAimedFaults: faults at the worst moment change nothing.
func TestAimedFaults(t *testing.T) { testAimedFaults(t, 5, 1) }

func TestAimedFaultsWithMoreSeeds(t *testing.T) {
	skip.Large(t)
	testAimedFaults(t, 20, 11)
}

// testAimedFaults runs each scenario with some seeds. Its fault must occur in at least minOccurrences of the runs.
func testAimedFaults(t *testing.T, scenarioSeeds, minOccurrences int) {
	for name, s := range scenarios {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			if *simSeed != 0 {
				if failure, _ := s.check(*simSeed, t.Logf); failure != "" {
					t.Fatal(failure)
				}
				return
			}
			skip.Long(t)
			occurred := 0
			for seed := uint64(1); seed <= uint64(scenarioSeeds); seed++ {
				failure, came := s.check(seed, silent)
				if failure != "" {
					t.Errorf("seed %d: %s\nreplay it with: go test ./ps/protocol -run '%s' -v -sim.seed %d", seed, failure, t.Name(), seed)
				}
				if came {
					occurred++
				}
			}
			if occurred < minOccurrences {
				t.Errorf("it came about in %d of %d runs", occurred, scenarioSeeds)
			}
		})
	}
}
