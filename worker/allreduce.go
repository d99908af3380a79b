package worker

import (
	"fmt"
	"math"
	"slices"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/ps/wire"
)

// allReduceState is a worker's state in the all-reduce (a reduce-scatter and an all-gather) of one step
// under one plan. The Machine owns it. A new plan discards it, and the all-reduce restarts from the partial
// gradients that the workers have kept.
type allReduceState struct {
	id allReduceID
	// layout says which worker sends and which worker sums each gradient chunk.
	// It is nil if the step has no all-reduce, because the leader sums the
	// partial gradients.
	layout *api.Exchange
	// selfRank is this worker's rank in the all-reduce (its index in
	// layout.Workers), or −1 if it takes no part.
	selfRank int
	// ownPartialGradients tracks the partial gradients that this worker contributes to the
	// all-reduce.
	ownPartialGradients []outgoingPartialGradient
	// reducersByLevel holds this worker's reducer for each level of a
	// hierarchical all-reduce: a group of workers, or the top. A reducer is
	// created when its first chunk arrives.
	reducersByLevel map[int]*chunkReducer
}

// allReduceID identifies one attempt at an all-reduce. The Raft term and the version identify the plan. The
// chain hash, a running hash of all applied gradients, identifies the step and its state.
type allReduceID struct {
	term, planVersion uint64
	chainHash         digest.Sum
}

// outgoingPartialGradient tracks how much of one partial gradient this worker has sent
// to the chunk owners, the workers that sum the chunks in an all-reduce.
type outgoingPartialGradient struct {
	// allReduceInputIndex is the position of this partial gradient among the inputs
	// (Sources) of the all-reduce.
	allReduceInputIndex int
	block               tree.Node
	// unsentChunks is the number of the partial gradient's chunks that remain
	// to be sent. Chunks are sent from last to first, so chunks [0,
	// unsentChunks) remain.
	unsentChunks        int
	gradientFactorsSent bool
}

// maxChunkOwnerShareWeight limits the weight that sets how much of the gradient one
// worker sums in an all-reduce. It keeps the products of weights and gradient
// sizes within 64 bits.
const maxChunkOwnerShareWeight = 1 << 16

// checkAllReduceLayout validates the layout of an all-reduce that the leader
// has sent in a plan. The job has the given number of micro-batches, and the
// part of its gradient that is summed has denseFloats elements.
func checkAllReduceLayout(layout *api.Exchange, microBatches, denseFloats int) error {
	if int(layout.Owners) > len(layout.Workers) || layout.Chunks == 0 || int(layout.Chunks) > min(denseFloats, state.MaxChunks) {
		return fmt.Errorf("%d of %d workers own %d chunks of %d floats", layout.Owners, len(layout.Workers), layout.Chunks, denseFloats)
	}
	if w := layout.Weights; len(w) > 0 {
		matchOwners := len(w) == int(layout.Owners) && layout.Chunks%layout.Owners == 0
		if !matchOwners || slices.Max(w) == 0 || slices.Max(w) > maxChunkOwnerShareWeight {
			return fmt.Errorf("%d owners of %d chunks have %d weights of up to %d", layout.Owners, layout.Chunks, len(w), slices.Max(w))
		}
	}
	end := 0
	for _, g := range layout.Groups {
		n := wire.BlockFromProto(g)
		if onlyReceives := (tree.Node{Low: microBatches, High: microBatches}); !n.Valid(microBatches) && n != onlyReceives || n.Low < end {
			return fmt.Errorf("%v is a group, after micro-batch %d", n, end)
		}
		end = n.High
	}
	end = 0
	for i, s := range layout.Sources {
		n := wire.BlockFromProto(s)
		if len(layout.Groups) > 0 && n == (tree.Node{}) {
			// The leader blanks the all-reduce inputs that this worker need not know, so
			// an empty entry is valid. See wire.AllReduceLayoutForWorker.
			continue
		}
		if int(s.Worker) >= len(layout.Workers) || !n.Valid(microBatches) || n.Low < end {
			return fmt.Errorf("worker %d of %d is the source of %v, after micro-batch %d", s.Worker, len(layout.Workers), n, end)
		}
		if group := wire.ReductionLevelOfInput(layout, i); group != wire.FinalReductionLevel && (s.Low < layout.Groups[group].Low || s.High > layout.Groups[group].High) {
			return fmt.Errorf("source %v is in no group", n)
		}
		end = n.High
	}
	return nil
}

// restartAllReduceIfStale starts a new all-reduce if the step, the state or the plan has changed. It then
// replays the chunks that were postponed because they arrived before their step or plan.
func (m *Machine) restartAllReduceIfStale() {
	ts, layout := m.trainState, m.plan.allReduceLayout
	id := allReduceID{m.outbox.Term, m.plan.version, ts.ChainHash()}
	if id == m.allReduce.id {
		return
	}
	m.allReduce = allReduceState{id: id}
	t := ts.Step()
	planUsesAllReduce := layout.GetOwners() > 0 && t >= m.plan.firstStep
	if planUsesAllReduce && t < m.job.StepSequence.Len() && ts.GradientLen(t) > 0 {
		if err := checkAllReduceLayout(layout, m.job.Recipe.MicroBatches, ts.GradientLayout().Sums); err != nil {
			m.outbox.Add(bus.Rejection{MessageKind: "plan", SenderID: m.plan.leaderID, Err: err})
		} else {
			m.beginAllReduce(layout)
		}
	}
	postponed := m.postponedChunks
	m.postponedChunks = nil
	for _, msg := range postponed {
		m.handleMessage(msg)
		msg.Buffer.Release()
	}
}

func (m *Machine) beginAllReduce(layout *api.Exchange) {
	e := &m.allReduce
	e.layout, e.selfRank, e.reducersByLevel = layout, m.currentRoute().selfRank, map[int]*chunkReducer{}
	for i, s := range layout.Sources {
		if int(s.Worker) == e.selfRank && s.High > 0 {
			e.ownPartialGradients = append(e.ownPartialGradients, outgoingPartialGradient{allReduceInputIndex: i, block: wire.BlockFromProto(s), unsentChunks: int(layout.Chunks)})
		}
	}
}

// scatterPartialGradients is the sending half of the reduce-scatter. It sends
// each finished chunk of this worker's partial gradients to the worker that
// sums the chunk. It also broadcasts the inputs and output gradients of large
// fully connected layers, which are not summed.
func (m *Machine) scatterPartialGradients() {
	e, denseFloats := &m.allReduce, m.trainState.GradientLayout().Sums
	for i := range e.ownPartialGradients {
		s := &e.ownPartialGradients[i]
		result := m.results.findResult(s.block)
		if result == nil || result.GradientFinalFromOffset > denseFloats {
			continue
		}
		if !s.gradientFactorsSent {
			s.gradientFactorsSent = true
			m.broadcastGradientFactors(s.allReduceInputIndex, result)
		}
		for ; s.unsentChunks > 0; s.unsentChunks-- {
			low, high := wire.AllReduceChunkRange(e.layout, denseFloats, s.unsentChunks-1)
			if low < result.GradientFinalFromOffset && !m.cfg.Mutations.SendUnfinishedChunks {
				break
			}
			if low < high {
				m.sendToReducer(s.allReduceInputIndex, s.unsentChunks-1, low, result.GradientOrPredictions[low:high], result.Buffer)
			}
		}
	}
}

// broadcastGradientFactors broadcasts the factors of a partial gradient: each
// example's input and output gradient for the large fully connected layers.
// Factors are concatenated, not summed. Only the workers that sum chunks (chunk
// owners) are connected to all processes, so any other worker sends its factors
// through an owner.
func (m *Machine) broadcastGradientFactors(sourceIndex int, result *blockResult) {
	layout, owner := m.allReduce.layout, m.allReduce.selfRank
	via := owner
	if owner >= int(layout.Owners) {
		owner = sourceIndex % int(layout.Owners)
		via = wire.ReducingWorkerIndex(layout, wire.ReductionLevelOfInput(layout, sourceIndex), owner)
	}
	form, before := m.trainState.GradientLayout(), 0
	if result.Block.Low > 0 {
		before = state.ExampleCount(m.job.StepSequence, result.Step, 0, result.Block.Low)
	}
	first := form.Len(before)
	for part := range slices.Chunk(form.Rows(result.GradientOrPredictions), state.ChunkFloatsForAllReduce(m.cfg.ChunkFloats)) {
		m.broadcastChunk(owner, via, first, part, result.Buffer)
		first += len(part)
	}
}

// sendToReducer sends one chunk of a partial gradient, or of a group's sum, to the worker that sums that
// chunk. If that worker is this one, the chunk is handled locally.
func (m *Machine) sendToReducer(inputIndex, chunkIndex, offset int, data []float32, buffer *floats.Buffer) {
	e, chain := &m.allReduce, m.trainState.ChainHash()
	msg := m.outbox.BuildMessage(&api.Envelope{Body: &api.Envelope_Addend{Addend: &api.Addend{
		Step: uint64(m.trainState.Step()), Chain: chain[:], Plan: m.plan.version, Source: uint32(inputIndex), Chunk: uint32(chunkIndex),
	}}}, offset, data, buffer)
	if to := wire.ReducingWorkerIndex(e.layout, wire.ReductionLevelOfInput(e.layout, inputIndex), chunkIndex%int(e.layout.Owners)); to != e.selfRank {
		m.outbox.Add(SendDirect{Step: m.trainState.Step(), To: []string{bus.WorkerInboxSubject(m.cfg.ClusterName, wire.WorkerIDAtIndex(e.layout, to))}, Message: msg})
		return
	}
	m.handleMessage(msg)
	buffer.Release()
}

// broadcastChunk delivers a finished range of the step's gradient to all workers and replicas, including
// this worker. routeChunkViaOwner chooses the path.
func (m *Machine) broadcastChunk(ownerIndex, viaWorkerIndex, offset int, data []float32, buffer *floats.Buffer) {
	t, chain := m.trainState.Step(), m.trainState.ChainHash()
	p := &api.Part{RecipeHash: m.job.RecipeHash[:], Step: uint64(t), Chain: chain[:], Plan: m.plan.version, First: uint64(offset)}
	m.routeChunkViaOwner(m.currentRoute(), m.outbox.BuildMessage(&api.Envelope{Body: &api.Envelope_Part{Part: p}}, offset, data, buffer), ownerIndex, viaWorkerIndex)
	buffer.Release()
	// The error is ignored, because this worker may already have received
	// the same chunk in an earlier attempt at the all-reduce.
	_ = m.trainState.AddReducedChunk(p, data)
}

// compareWithCurrentPlan returns −1, 0 or +1 if the leader's plan (its
// assignment of work) with the given Raft term and version is older than, the
// same as, or newer than the worker's current plan.
func (m *Machine) compareWithCurrentPlan(term, planVersion uint64) int {
	return slices.Compare([]uint64{term, planVersion}, []uint64{m.outbox.Term, m.plan.version})
}

// postponeChunk buffers an all-reduce message that arrived before its step or plan, until the next
// all-reduce begins. It drops the message if the buffer is full.
func (m *Machine) postponeChunk(msg bus.Message) {
	if len(m.postponedChunks) < maxPostponedMessages && !m.cfg.Mutations.DropEarlyChunks {
		msg.Buffer.Retain()
		m.postponedChunks = append(m.postponedChunks, msg)
	}
}

// handleReduceScatterChunk handles a chunk of a partial gradient that this
// worker must sum. Once all inputs have delivered that chunk, the worker passes
// the sum on: as a group's relay it sends the sum to the chunk's owner, and as
// the owner it broadcasts the mean. A chunk of a future plan or step is
// postponed. A chunk of a past plan is rejected with bus.WrongTermOrPlan, even within
// one Raft term. A chunk of a past step and a duplicate are rejected too.
func (m *Machine) handleReduceScatterChunk(msg bus.Message, header *api.Addend) error {
	e, t := &m.allReduce, uint64(m.trainState.Step())
	planOrder := m.compareWithCurrentPlan(msg.Term, header.Plan)
	switch {
	case planOrder < 0 && !m.cfg.Mutations.AcceptStalePlanChunks:
		return bus.WrongTermOrPlan
	case header.Step < t || header.Step > t+state.MaxBufferedGradients:
		return bus.WrongStep
	case planOrder > 0 || header.Step > t:
		m.postponeChunk(msg)
		return nil
	case string(header.Chain) != string(e.id.chainHash[:]):
		return bus.WrongChainHash
	case e.layout == nil:
		return bus.UnexpectedKind
	}
	level, owner := wire.ReductionLevelOfInput(e.layout, int(min(header.Source, math.MaxInt32))), int(header.Chunk%e.layout.Owners)
	if e.selfRank < 0 || wire.ReducingWorkerIndex(e.layout, level, owner) != e.selfRank {
		return bus.UnexpectedKind
	}
	if e.reducersByLevel[level] == nil {
		e.reducersByLevel[level] = newChunkReducer(m.trainState, e.layout, level, m.cfg.Mutations)
	}
	sum, first, err := e.reducersByLevel[level].addChunk(msg)
	if sum == nil {
		return err
	}
	defer sum.Release()
	if level == wire.FinalReductionLevel {
		m.broadcastChunk(owner, owner, first, sum.Floats, sum)
	} else {
		m.sendToReducer(len(e.layout.Sources)+level, int(header.Chunk), first, sum.Floats, sum)
	}
	return nil
}

// maybeStartOptimizerEarly runs a slice of the optimizer's update on the
// all-reduce chunks that have arrived, if the worker is otherwise idle. While
// more slices may be ready, it asks the driver for an event that continues the
// update.
func (m *Machine) maybeStartOptimizerEarly() {
	updatesEarly := m.allowEarlyOptimizerUpdate && m.allReduce.layout != nil
	busy := len(m.blocksInProgress) > 0 || m.earlyOptimizerEventPending
	if updatesEarly && !busy && m.trainState.RunOptimizerOnArrivedChunks() {
		m.earlyOptimizerEventPending = true
		m.outbox.Add(ContinueEarlyOptimizerUpdate{})
	}
}
