package protocol

import (
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/state"
	"convoy/internal/test/skip"
	"convoy/optim"
	"convoy/worker"
)

// mutationSeeds is within how many runs the simulation must notice that a rule is off.
const mutationSeeds = 40

// mutation switches off a rule, in a scenario or, if it names none, with random faults.
type mutation struct {
	scenario string
	change   func(*scenario)
	want     string // beginning of the violation, without its time
}

var mutationCases = map[string]mutation{
	"no receipt rule": {
		"leader publishes while no replica hears it, and dies",
		func(p *scenario) { p.mutations.publishWithoutQuorumAck = true }, "I6: ",
	},
	"no adoption of the most advanced replica": {
		"a replica that lags wins the election",
		func(p *scenario) { p.mutations.skipStateRecovery = true }, "I6: ",
	},
	"replicas apply chunk by chunk": {
		"leader and worker die between the chunks of a gradient",
		func(p *scenario) { p.noClip, p.mutations.onGradientChunk = true, applyChunk }, "I2: ",
	},
	"a receipt before the whole gradient is there": {
		"leader and worker die between the chunks of a gradient",
		func(p *scenario) {
			p.mutations.onGradientChunk = func(m *Machine, c *api.Gradient, _ []float32) { m.sendAckWithReceivedCount(int(c.Step) + 1) }
		}, "I3: ",
	},
	"partials accepted whatever their chain": {
		"a worker joins with a state of another history",
		func(p *scenario) { p.mutations.skipChainHashCheck = true }, "I2: ",
	},
	"a partial counted twice": {
		"", func(p *scenario) { p.mutations.addDuplicateResults = true }, "I2: ",
	},
	"a payload looked up by its step": {
		"replicas give gradients with a bit flipped",
		func(p *scenario) { p.mutations.interceptFetchedGradient = believe }, "I2: ",
	},
	"results dropped when they are sent": {
		"leader dies and is back with nothing before the election",
		func(p *scenario) { p.workerRules = worker.Mutations{DiscardSentResults: true} }, "I6: nothing has moved",
	},
	"gradients dropped when they are applied": {
		"leader dies with a gradient that workers alone hold",
		func(p *scenario) {
			p.mutations.discardAppliedGradient, p.workerRules = true, worker.Mutations{WithholdGradientFromNewLeader: true}
		}, "1 steps were done again",
	},
	"messages of another cluster taken": {
		"another cluster has the same name and NATS server",
		func(p *scenario) {
			p.mutations.acceptOtherClustersMessages, p.workerRules = true, worker.Mutations{AcceptForeignCluster: true}
		}, "I6: nothing has moved",
	},
	"proposals without a majority": {
		"leader publishes while no replica hears it, and dies",
		func(p *scenario) { p.mutations.proposeWithoutQuorum = true }, "I3: ",
	},
	"checkpoints before their step is committed": {
		"all replicas lose power",
		func(p *scenario) { p.mutations.checkpointBeforeCommit = true }, "I4: ",
	},
	"evaluations count once they are committed": {
		"all replicas lose power in a job that stops early",
		func(p *scenario) { p.mutations.ignoreUncommittedEvaluations = true }, "I7: ",
	},
	"the test before the model is on disk": {
		"two replicas are away in turn at the end of a job with a final test",
		func(p *scenario) { p.mutations.publishTestBeforeCheckpoint = true }, "I6: ",
	},
	"the test measured before the last validation is committed": {
		"the log lags in a job with several labels",
		func(p *scenario) { p.mutations.testWithStaleThresholds = true }, "I7: ",
	},
	"the best state replaced on its way to the disk": {
		"disks are slower than epochs, and the leader dies",
		func(p *scenario) { p.mutations.evictBestCheckpoint = true }, "I8: ",
	},
	"only the newest checkpoint recorded": {
		"leader dies before it records the best checkpoint",
		func(p *scenario) { p.mutations.recordOnlyNewestCheckpoint = true }, "I8: ",
	},
	"a new leader ends a job before any receipt": {
		"a replica without the best checkpoint is elected at the end",
		func(p *scenario) { p.mutations.finishWithoutBestCheckpoint = true }, "I8: ",
	},
	"no terms": {
		"leader dies and is back with nothing before the election",
		func(p *scenario) { p.mutations.acceptStaleTerms = true }, "I6: nothing has moved",
	},
	"a job that is to be paused goes on": {
		"a user pauses while a gradient is published, and resumes",
		func(p *scenario) { p.mutations.ignorePause = true }, "pause: ",
	},
	"rows not kept": {
		"leader dies with a gradient that workers alone hold",
		func(p *scenario) { p.mutations.dropUncommittedRows = true }, "I6: nothing has moved",
	},
	"removed replicas counted on": {
		"a removed replica hears the leader, and one that votes does not",
		func(p *scenario) { p.mutations.countRemovedVotersInQuorum = true }, "I3: ",
	},
	"joining replicas counted before they vote": {
		"a joining replica hears the leader, and none that votes does",
		func(p *scenario) { p.mutations.countNonVotersInQuorum = true }, "I3: ",
	},
	"an empty folder votes at once": {
		"a replica loses its disk while one lags and one is away",
		func(p *scenario) { p.mutations.bootstrapUnconditionally = true }, "I12: ",
	},
	"a majority of empty folders founds a cluster": {
		"two replicas lose their disks while the third is away",
		func(p *scenario) { p.mutations.bootstrapWithMajority = true }, "I12: ",
	},
	"chunks sent before they are computed": {
		"", func(p *scenario) { p.workerRules = worker.Mutations{SendUnfinishedChunks: true} }, "I7: ",
	},
	"rounded sums added up exactly": {
		"", func(p *scenario) { p.mutations.skipBFloat16Rounding = true }, "I2: ",
	},
	"empty micro-batches as zeros": {
		"the last batch is smaller than the micro-batches",
		func(p *scenario) { p.mutations.sumEmptyMicroBatches = true }, "I2: ",
	},
}

// applyChunk updates the part of the state that a chunk covers.
func applyChunk(m *Machine, c *api.Gradient, data []float32) {
	k := m.trainState
	if int(c.Step) != k.Step() {
		return
	}
	low, high := state.ChunkRange(k.GradientLen(k.Step()), int(c.Chunks), int(c.Chunk))
	part := &optim.State{Layout: k.State().Layout, Params: k.State().Params[low:high]}
	for _, v := range k.State().Slots {
		part.Slots = append(part.Slots, v[low:high])
	}
	optim.New(m.job.UpdateRule, nil).Apply(part, gradient.Summed(data), optim.Step{LR: m.job.Recipe.LearningRate(k.Step()), Clip: 1}, false)
}

// believe accepts a fetched gradient whatever its digest is.
func believe(m *Machine, g *state.Gradient) *state.Gradient {
	if g.Step() != m.trainState.Step() || len(g.Data) == 0 {
		return g
	}
	row := m.trainState.NewLedgerRow(slices.Clone(g.Data), digest.Sums{
		Loss: g.LedgerRow.LossSum, Correct: int(g.LedgerRow.Correct), Top5: int(g.LedgerRow.Top5), Examples: int(g.LedgerRow.Examples),
	})
	row.Chunks, row.Workers, row.Shares = g.LedgerRow.Chunks, g.LedgerRow.Workers, g.LedgerRow.Shares
	return &state.Gradient{LedgerRow: row, Data: g.Data}
}

// TestMutations: without any one of the rules, the simulation finds the damage. So each
// rule is needed, and the simulation is strong enough to tell.
func TestMutations(t *testing.T) {
	skip.Long(t)
	if *simSeed != 0 {
		t.Skip("a seed is replayed")
	}
	for name, m := range mutationCases {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			s, known := scenarios[m.scenario]
			if !known && m.scenario != "" {
				t.Fatalf("there is no scenario %q", m.scenario)
			}
			m.change(&s)
			others := map[string]bool{}
			for seed := uint64(1); seed <= mutationSeeds; seed++ {
				failure, _ := s.check(seed, silent)
				_, found, timed := strings.Cut(failure, "s: ")
				if !timed {
					found = failure
				}
				if strings.HasPrefix(found, m.want) {
					t.Logf("seed %d: %s", seed, failure)
					return
				}
				if failure != "" {
					others[failure] = true
				}
			}
			t.Errorf("nothing of the kind %q is found in %d runs, but %v", m.want, mutationSeeds, others)
		})
	}
}
