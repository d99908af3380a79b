package state

import (
	"bytes"
	"errors"
	"fmt"
	"maps"

	"convoy/api"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/cluster/bus"
	"convoy/internal/job/plateau"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/optim"
)

// MaxBufferedGradients is how many gradients of future steps a process buffers
// while it fetches a snapshot or a lost gradient. The limit bounds memory. A
// process that is further behind fetches a new snapshot.
const MaxBufferedGradients = 8

// ErrStateDiffers reports that the hashes in the leader's record of a step do
// not match the local training state. Either one of the two machines computes
// wrongly, or it has the state of another run.
var ErrStateDiffers = errors.New("the state differs from the leader's")

// Gradient is the averaged gradient of one step, with its ledger row (the
// leader's record of the step). Neither is modified after it has been created.
type Gradient struct {
	LedgerRow *api.StepRow
	Data      []float32
	// Buffer is the reference-counted memory that holds the gradient's floats,
	// or nil. The TrainState releases it after applying the next gradient, so
	// other readers of the floats must retain it.
	Buffer *floats.Buffer
}

// Step returns the index of the training step to which the gradient belongs.
func (g *Gradient) Step() int { return int(g.LedgerRow.Step) }

// TrainState holds a job's parameters and optimizer state before step t, and
// buffers the gradients of step t and later steps. Replicas and workers each
// have one. It is not safe for concurrent use: one goroutine owns it.
//
// It keeps these invariants:
//   - Gradients are applied in step order, each exactly once. Messages of a
//     step before t are rejected.
//   - The chain hash is the running hash of all applied gradients.
//   - Callers never see a partial update: an early update is undone before the
//     state is read.
type TrainState struct {
	job             *Job
	gradientLayouts *GradientLayouts
	// microBatchBounds caches the example offsets at which the current step's
	// micro-batches begin and end. It is empty until the offsets are needed.
	microBatchBounds []int
	optimizer        *optim.Optimizer
	state            *optim.State
	step             int
	chainHash        digest.Sum
	// stateDigest is the hash of the parameters and optimizer slots. It is zero
	// unless the job records a state digest at the current step.
	stateDigest digest.Sum
	// skipStateDigests disables hashing of the parameters, for training that
	// keeps no ledger of its steps.
	skipStateDigests bool

	incomingByStep map[int]*incomingGradient
	// maxBufferedGradients is how many steps beyond the current step this
	// TrainState accepts gradients for.
	maxBufferedGradients int
	// earlyOptimizerUpdateGradient is the unconfirmed gradient with which RunOptimizerOnArrivedChunks
	// has begun to change the parameters. It is nil if no early update is in
	// progress.
	earlyOptimizerUpdateGradient *floats.Buffer
	// lastGradient is the most recently applied gradient, or nil. It is kept
	// for peers that missed it, such as a new leader.
	lastGradient *Gradient
	// uncommittedRows holds the ledger rows of the applied steps that Raft has
	// not committed yet, in step order.
	uncommittedRows []*api.StepRow
}

// An incomingGradient collects the chunks and the ledger row of one step's
// gradient until it can be applied.
type incomingGradient struct {
	ledgerRow *api.StepRow
	// singleSenderChunks reassembles a gradient that one process, usually the
	// leader, sends in full. It is nil until the first such chunk arrives.
	singleSenderChunks *Reassembler
	// allReduceChunks reassembles a gradient from the reduced chunks that many
	// workers send in an all-reduce. It is nil until the first such chunk
	// arrives.
	allReduceChunks *rangeAssembler
}

// completeData returns the gradient's floats if all have arrived, else nil.
func (in *incomingGradient) completeData() ([]float32, *floats.Buffer) {
	switch {
	case in.singleSenderChunks != nil && in.singleSenderChunks.IsComplete():
		return in.singleSenderChunks.Data(), in.singleSenderChunks.Buffer()
	case in.allReduceChunks != nil && len(in.allReduceChunks.missingRanges) == 0:
		return in.allReduceChunks.buffer.Floats, in.allReduceChunks.buffer
	}
	return nil, nil
}

// NewTrainState returns a TrainState that begins at the given step with s: the
// initial state, a checkpoint, or a snapshot from a replica. The TrainState
// takes ownership of s.
func NewTrainState(j *Job, s *optim.State, step int, chainHash digest.Sum) *TrainState {
	ts := newTrainState(j, s)
	ts.Restore(s, step, chainHash, nil)
	return ts
}

// NewTrainStateWithoutLedger returns a TrainState at step 0 for training that
// keeps no ledger of its steps, such as a cross-validation fold. It never
// hashes the parameters.
func NewTrainStateWithoutLedger(j *Job, s *optim.State) *TrainState {
	ts := newTrainState(j, s)
	ts.skipStateDigests = true
	ts.Restore(s, 0, digest.Sum{}, nil)
	return ts
}

func newTrainState(j *Job, s *optim.State) *TrainState {
	return &TrainState{job: j, gradientLayouts: NewGradientLayouts(j.Recipe, s.Layout), optimizer: optim.New(j.UpdateRule, nil), incomingByStep: map[int]*incomingGradient{}, maxBufferedGradients: MaxBufferedGradients}
}

func (ts *TrainState) isStateDigestDue() bool {
	return !ts.skipStateDigests && ts.job.StepSequence.DigestDue(ts.step)
}

// UseThreads parallelises optimizer updates and hashing over the threads of r.
// The results stay the same, bit for bit. No other code may use r while a
// method of the TrainState runs.
func (ts *TrainState) UseThreads(r optim.Runner) { ts.optimizer = optim.New(ts.job.UpdateRule, r) }

// EnableFactorProductCache lets the optimizer cache the weight gradients that it
// computes from factors (the inputs and output gradients of large layers). That
// saves time, and costs optim.KeptFloats floats of memory. Call it after
// UseThreads, which replaces the optimizer.
func (ts *TrainState) EnableFactorProductCache() { ts.optimizer.KeepProducts() }

// LimitBufferedGradients lowers the number of future steps whose gradients are
// buffered, to save memory. The limit never exceeds MaxBufferedGradients.
func (ts *TrainState) LimitBufferedGradients(gradients int) {
	ts.maxBufferedGradients = min(gradients, MaxBufferedGradients)
}

// Restore replaces the parameters, optimizer slots, step and chain hash with
// those of a fetched snapshot. It keeps the buffered gradients of the
// snapshot's step and of later steps.
func (ts *TrainState) Restore(s *optim.State, step int, chainHash digest.Sum, uncommittedRows []*api.StepRow) {
	ts.undoEarlyUpdate()
	if step < ts.job.StepSequence.Stop {
		ts.job = ts.job.WithEarlyStop(0)
	}
	ts.state, ts.step, ts.chainHash, ts.lastGradient, ts.uncommittedRows = s, step, chainHash, nil, uncommittedRows
	ts.updateStateDigest()
	ts.dropPastSteps()
}

// Job returns the definition of the job that this state belongs to.
func (ts *TrainState) Job() *Job { return ts.job }

// Step returns the number of steps that have been applied, which is also the
// index of the next step.
func (ts *TrainState) Step() int { return ts.step }

// ChainHash returns the running hash of all applied gradients, which identifies the
// current training state.
func (ts *TrainState) ChainHash() digest.Sum { return ts.chainHash }

// StateDigest returns the hash of the parameters and optimizer slots. It returns
// zero unless the job records a state digest at the current step.
func (ts *TrainState) StateDigest() digest.Sum { return ts.stateDigest }

// HashState is StateDigest at any step. It hashes the state unless the job has
// done so at this step.
func (ts *TrainState) HashState() digest.Sum {
	if !ts.stateDigest.IsZero() {
		return ts.stateDigest
	}
	return ts.optimizer.Digest(ts.State())
}

// State returns the parameters and optimizer slots without copying them, after
// undoing any early update. The caller may only read them, and not while Apply
// or RunOptimizerOnArrivedChunks runs.
func (ts *TrainState) State() *optim.State {
	ts.undoEarlyUpdate()
	return ts.state
}

// LastGradient returns the most recently applied gradient, or nil if none has
// been applied since the state was created or restored.
func (ts *TrainState) LastGradient() *Gradient { return ts.lastGradient }

// UncommittedLedgerRows returns the ledger rows of the applied steps that Raft has
// not committed yet, in step order.
func (ts *TrainState) UncommittedLedgerRows() []*api.StepRow { return ts.uncommittedRows }

// DropLedgerRowsBefore discards the stored ledger rows (the records of applied steps)
// of all steps before the given step.
func (ts *TrainState) DropLedgerRowsBefore(step int) {
	for len(ts.uncommittedRows) > 0 && int(ts.uncommittedRows[0].Step) < step {
		ts.uncommittedRows = ts.uncommittedRows[1:]
	}
}

// GradientLayout returns the layout of the current step's gradient.
func (ts *TrainState) GradientLayout() *gradient.Form { return ts.gradientLayouts.ForStep(ts.step) }

// GradientLayouts returns the layouts of the job's gradients in all training stages.
func (ts *TrainState) GradientLayouts() *GradientLayouts { return ts.gradientLayouts }

// gradientVector wraps the floats of the current step's gradient with their
// layout and micro-batch boundaries. data is empty for an evaluation step.
func (ts *TrainState) gradientVector(data []float32) gradient.Vector {
	if len(data) == 0 {
		return gradient.Vector{Form: ts.GradientLayout()}
	}
	if len(ts.microBatchBounds) == 0 {
		ts.microBatchBounds = ts.job.StepSequence.Cuts(ts.microBatchBounds, ts.step, 0, ts.job.Recipe.MicroBatches)
	}
	return gradient.Vector{Form: ts.GradientLayout(), Cuts: ts.microBatchBounds, Data: data}
}

// GradientLen returns the number of floats in the gradient of the given step.
// It is 0 for an evaluation step.
func (ts *TrainState) GradientLen(stepIndex int) int {
	step := ts.job.StepSequence.At(stepIndex)
	if step.Evaluation {
		return 0
	}
	return ts.gradientLayouts.ForStep(stepIndex).Len(step.Examples)
}

// AddChunk buffers a chunk of an averaged gradient, and the ledger row that
// comes with chunk 0. It returns how many different chunks of that step have
// arrived.
//
// A chunk that arrives twice leaves the buffered floats unchanged, and returns
// the count with bus.DuplicateOrUnneeded. The ledger row of a repeated chunk 0 still
// replaces the buffered row. A chunk that announces another number of chunks is
// not a duplicate: it discards the chunks so far, and restarts the reassembly.
//
// A chunk of a step that has already been applied returns bus.WrongStep. Other
// unneeded or malformed chunks are dropped with an error too, which may be a
// bus.RejectReason.
func (ts *TrainState) AddChunk(c *api.Gradient, data []float32) (receivedChunkCount int, err error) {
	if err := ts.checkRecipeAndStep(c.RecipeHash, c.Step); err != nil {
		return 0, err
	}
	if c.Chunks < 1 || c.Chunks > MaxChunks {
		return 0, fmt.Errorf("gradient %d comes in %d chunks", c.Step, c.Chunks)
	}
	in := ts.getOrCreateIncomingGradient(int(c.Step))
	if in.singleSenderChunks == nil || in.singleSenderChunks.ChunkCount() != int(c.Chunks) {
		// Start reassembling the gradient at its first chunk. Also start again
		// if the number of chunks has changed, because another sender splits
		// the gradient differently.
		in.singleSenderChunks = NewReassembler(int(c.Chunks))
	}
	isNew, err := in.singleSenderChunks.AddChunk(ts.GradientLen(int(c.Step)), int(c.Chunks), int(c.Chunk), data)
	if err != nil {
		return 0, fmt.Errorf("gradient %d: %w", c.Step, err)
	}
	if c.Row != nil {
		err = ts.AddLedgerRow(c.Row)
	}
	if !isNew {
		err = bus.DuplicateOrUnneeded
	}
	return in.singleSenderChunks.ReceivedChunkCount(), err
}

// RetainChunkBuffer keeps a message's pooled buffer alive if the TrainState uses that
// memory instead of a copy. Call it after AddChunk, with the chunk's step and
// buffer.
func (ts *TrainState) RetainChunkBuffer(step int, b *floats.Buffer) {
	if in := ts.incomingByStep[step]; in != nil && in.singleSenderChunks != nil {
		in.singleSenderChunks.RetainMessageBuffer(b)
	}
}

// AddLedgerRow buffers a ledger row, the leader's record of a step, against which the
// step's gradient is verified. It returns an error if the row belongs to
// another job, to an applied step, or to a step too far ahead.
func (ts *TrainState) AddLedgerRow(r *api.StepRow) error {
	if err := ts.checkRecipeAndStep(r.RecipeHash, r.Step); err != nil {
		return err
	}
	ts.getOrCreateIncomingGradient(int(r.Step)).ledgerRow = r
	return nil
}

// AddGradient buffers a complete gradient that was fetched from a replica. It
// ignores a gradient that is not needed or has the wrong length.
func (ts *TrainState) AddGradient(g *Gradient) {
	if ts.AddLedgerRow(g.LedgerRow) != nil || len(g.Data) != ts.GradientLen(g.Step()) {
		return
	}
	whole := NewReassembler(1)
	if _, err := whole.AddChunk(len(g.Data), 1, 0, g.Data); err == nil {
		ts.getOrCreateIncomingGradient(g.Step()).singleSenderChunks = whole
	}
}

// checkRecipeAndStep returns the reason to reject a gradient message with the
// given recipe hash and step, or nil. It rejects other jobs, steps too far
// ahead, and steps that have already been applied. The last check keeps a
// repeated gradient from being applied twice.
func (ts *TrainState) checkRecipeAndStep(recipeHash []byte, step uint64) error {
	switch {
	case !bytes.Equal(recipeHash, ts.job.RecipeHash[:]):
		return bus.WrongRecipe
	case !ts.acceptsStep(step):
		return bus.WrongStep
	}
	return nil
}

func (ts *TrainState) acceptsStep(step uint64) bool {
	return step >= uint64(ts.step) && step <= uint64(ts.step+ts.maxBufferedGradients) && step < uint64(ts.job.StepSequence.Len())
}

func (ts *TrainState) getOrCreateIncomingGradient(step int) *incomingGradient {
	in := ts.incomingByStep[step]
	if in == nil {
		in = &incomingGradient{}
		ts.incomingByStep[step] = in
	}
	return in
}

// NextGradient returns the current step's gradient once all its chunks and its
// ledger row have arrived, and nil until then. The hashes in the row must match
// the local state and the gradient's floats. Otherwise NextGradient discards
// the gradient and returns an error, and the caller must fetch the gradient
// again.
func (ts *TrainState) NextGradient() (*Gradient, error) {
	in := ts.incomingByStep[ts.step]
	if in == nil || in.ledgerRow == nil {
		return nil, nil
	}
	g := &Gradient{LedgerRow: in.ledgerRow}
	if ts.GradientLen(ts.step) > 0 {
		g.Data, g.Buffer = in.completeData()
		if g.Data == nil {
			return nil, nil
		}
	}
	if err := ts.verifyGradient(g); err != nil {
		delete(ts.incomingByStep, ts.step)
		return nil, fmt.Errorf("gradient %d: %w: %w", ts.step, bus.DigestMismatch, err)
	}
	return g, nil
}

func (ts *TrainState) verifyGradient(g *Gradient) error {
	r := g.LedgerRow
	sum, clip := ts.optimizer.Gradient(ts.gradientVector(g.Data), lossAndCountsFromLedgerRow(r))
	next := digest.Next(ts.chainHash, sum)
	switch {
	case !bytes.Equal(r.Chain, ts.chainHash[:]):
		return fmt.Errorf("%w: its chain is %.8x, ours %.8x", ErrStateDiffers, r.Chain, ts.chainHash[:])
	case !bytes.Equal(r.GradientDigest, sum[:]):
		return fmt.Errorf("its digest is %x, its row says %x", sum, r.GradientDigest)
	case !bytes.Equal(r.ChainNext, next[:]):
		return fmt.Errorf("its row's next chain %.8x should be %.8x", r.ChainNext, next[:])
	case len(r.StateDigest) > 0 && !ts.stateDigest.IsZero() && !bytes.Equal(r.StateDigest, ts.stateDigest[:]):
		return fmt.Errorf("%w: ours is %s, the leader's %x", ErrStateDiffers, ts.stateDigest, r.StateDigest)
	}
	return ts.checkLedgerRow(r, clip, len(g.Data))
}

// checkLedgerRow validates the fields of a ledger row that no digest covers,
// such as the learning rate and the clip factor. It compares them with the
// job's settings and the gradient, because Apply uses them unchecked.
func (ts *TrainState) checkLedgerRow(r *api.StepRow, clip float32, gradientLen int) error {
	m := uint32(ts.job.Recipe.MicroBatches)
	examples, lr := ts.job.StepSequence.At(ts.step).Examples, ts.job.Recipe.LearningRate(ts.step)
	switch {
	case r.LearningRate != lr || r.ClipFactor != clip:
		return fmt.Errorf("its row has learning rate %g and clip factor %g, want %g and %g", r.LearningRate, r.ClipFactor, lr, clip)
	case int(r.Examples) != examples || r.Correct > r.Top5 || r.Top5 > r.Examples:
		return fmt.Errorf("its row has %d and, within the top 5, %d of %d examples correct, the step has %d", r.Correct, r.Top5, r.Examples, examples)
	case int64(r.Chunks) > int64(gradientLen) || (r.Chunks == 0) != (gradientLen == 0):
		return fmt.Errorf("its row has %d chunks for %d floats", r.Chunks, gradientLen)
	}
	for _, s := range r.Shares {
		if int64(s.Worker) >= int64(len(r.Workers)) || s.Low >= s.High || s.High > m {
			return fmt.Errorf("its row gives micro-batches [%d,%d) to worker %d of %d", s.Low, s.High, s.Worker, len(r.Workers))
		}
	}
	return ValidateEvaluationMetrics(ts.job.Recipe.Data.Answers(), ts.job.StepSequence.At(ts.step), r.Measured)
}

// Apply runs the optimizer with the current step's gradient, and advances the
// state by one step. The gradient must come from NextGradient, or the caller
// must have computed it. Apply panics for a gradient of any other step, so no
// gradient can be applied twice or skipped.
func (ts *TrainState) Apply(g *Gradient) {
	if g.Step() != ts.step {
		panic(fmt.Sprintf("state: gradient %d applied to state %d", g.Step(), ts.step))
	}
	if g.Buffer != ts.earlyOptimizerUpdateGradient {
		ts.undoEarlyUpdate()
	}
	ts.earlyOptimizerUpdateGradient = nil
	evaluated, v := ts.job.StepSequence.At(ts.step).Evaluation, ts.gradientVector(g.Data)
	at := ts.job.optimizerInputsForStep(ts.step, g.LedgerRow.LearningRate, g.LedgerRow.ClipFactor)
	if len(g.Data) > 0 {
		ts.state.Enter(ts.step)
	}
	ts.advancePlateau(g.LedgerRow)
	ts.step++
	ts.chainHash = digest.Sum(g.LedgerRow.ChainNext)
	if ts.lastGradient != nil {
		ts.lastGradient.Buffer.Release()
	}
	ts.lastGradient = g
	ts.uncommittedRows = append(ts.uncommittedRows, g.LedgerRow)
	switch due := ts.isStateDigestDue(); {
	case len(g.Data) > 0 && ts.job.Recipe.BetweenStages(ts.step):
		ts.optimizer.Apply(ts.state, v, at, false)
		ts.state.Leave(ts.job.Recipe.StageAt(ts.step-1).Index == ts.job.Recipe.LastStage().Index)
		ts.updateStateDigest()
	case len(g.Data) > 0:
		ts.stateDigest = ts.optimizer.Apply(ts.state, v, at, due)
	case !evaluated || ts.state.Plateau != nil:
		// An evaluation step changes only the state of a plateau schedule. In
		// other jobs it keeps the digest.
		ts.updateStateDigest()
	}
	ts.dropPastSteps()
}

// advancePlateau lets a plateau schedule see the result of the current step. Only
// an evaluation can lower the rate, so a training step's own update is not affected.
func (ts *TrainState) advancePlateau(row *api.StepRow) {
	if ts.state.Plateau == nil {
		return
	}
	r := &ts.job.Recipe
	result := plateau.Result{LossSum: row.LossSum, Examples: int(row.Examples), Metric: api.ScoresOf(row).Metric}
	ts.state.Plateau = plateau.VectorOf(r, plateau.StateIn(ts.state.Plateau).After(r, ts.job.StepSequence.At(ts.step), result))
}

func (ts *TrainState) updateStateDigest() {
	ts.stateDigest = digest.Sum{}
	if ts.isStateDigestDue() {
		ts.stateDigest = ts.optimizer.Digest(ts.state)
	}
}

// dropPastSteps discards the buffered gradients of steps before the current
// step, and the cached micro-batch boundaries.
func (ts *TrainState) dropPastSteps() {
	ts.microBatchBounds = ts.microBatchBounds[:0]
	maps.DeleteFunc(ts.incomingByStep, func(t int, _ *incomingGradient) bool { return t < ts.step })
}

// NewLedgerRow returns the ledger row (the record with digests, loss and learning
// rate) for the current step and its averaged gradient. data is empty for an
// evaluation step.
func (ts *TrainState) NewLedgerRow(data []float32, lossAndCounts digest.Sums) *api.StepRow {
	g, clip := ts.optimizer.Gradient(ts.gradientVector(data), lossAndCounts)
	return ts.buildLedgerRow(g, clip, lossAndCounts)
}

// AverageGradient divides the sum of the current step's partial gradients by the number of
// examples, rounds it to the wire format, and writes it to mean. It returns the
// step's ledger row, and whether all elements are finite. writeSum supplies the
// sum; if it is nil, mean must already hold the sum.
func (ts *TrainState) AverageGradient(mean []float32, writeSum optim.Total, lossAndCounts digest.Sums) (row *api.StepRow, finite bool) {
	g, clip, finite := ts.optimizer.Mean(ts.job.Recipe.BFloat16(), ts.gradientVector(mean), writeSum, lossAndCounts)
	return ts.buildLedgerRow(g, clip, lossAndCounts), finite
}

// AverageGradientRange computes the range of the averaged gradient that begins at offset,
// before the rest of the sum has arrived. writeSum supplies the summed
// gradient. AverageGradientRange reports whether all elements of the range are finite.
func (ts *TrainState) AverageGradientRange(part []float32, offset int, writeSum optim.Total) (finite bool) {
	return ts.optimizer.MeanPart(ts.job.Recipe.BFloat16(), ts.GradientLayout(), part, offset, writeSum, ts.job.StepSequence.At(ts.step).Examples)
}

func (ts *TrainState) buildLedgerRow(gradientDigest digest.Gradient, clip float32, lossAndCounts digest.Sums) *api.StepRow {
	next := digest.Next(ts.chainHash, gradientDigest)
	row := &api.StepRow{
		RecipeHash: ts.job.RecipeHash[:], Step: uint64(ts.step),
		Chain: bytes.Clone(ts.chainHash[:]), ChainNext: next[:], GradientDigest: gradientDigest[:],
		LossSum: lossAndCounts.Loss, Correct: uint32(lossAndCounts.Correct), Top5: uint32(lossAndCounts.Top5), Examples: uint32(lossAndCounts.Examples),
		LearningRate: ts.job.Recipe.LearningRate(ts.step), ClipFactor: clip,
	}
	if !ts.stateDigest.IsZero() {
		row.StateDigest = bytes.Clone(ts.stateDigest[:])
	}
	return row
}

func lossAndCountsFromLedgerRow(r *api.StepRow) digest.Sums {
	return digest.Sums{Loss: r.LossSum, Correct: int(r.Correct), Top5: int(r.Top5), Examples: int(r.Examples)}
}

// ExampleCount returns the number of examples in micro-batches
// [firstMicroBatch, endMicroBatch) of a step.
func ExampleCount(s job.Sequence, step, firstMicroBatch, endMicroBatch int) int {
	first, _ := s.Positions(step, firstMicroBatch)
	_, last := s.Positions(step, endMicroBatch-1)
	return last - first
}
