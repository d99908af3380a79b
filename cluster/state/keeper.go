package state

import (
	"bytes"
	"errors"
	"fmt"
	"maps"

	"convoy/api"
	"convoy/cluster/bus"
	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/optim"
)

// MaxBufferedGradients is how many gradients beyond the next one are buffered while a state or a lost
// chunk is fetched. A process that is further behind fetches the state again.
const MaxBufferedGradients = 8

// ErrStateDiffers reports a row that continues another state than ours. One of the two
// machines computes wrongly, or has the state of another run.
var ErrStateDiffers = errors.New("the state differs from the leader's")

// Gradient is the gradient of one step with its row. Neither changes after it was made.
type Gradient struct {
	Row  *api.StepRow
	Data []float32
	// Buffer holds the memory of Data, or is nil. The keeper releases it after it has
	// applied the next gradient. Other readers of Data retain it.
	Buffer *floats.Buffer
}

// Step is the gradient's step.
func (g *Gradient) Step() int { return int(g.Row.Step) }

// TrainState has state t of a job, and the gradients that lead to later states.
type TrainState struct {
	job       *Job
	forms     *Forms
	cuts      []int // the boundaries of the step's micro-batches; empty until they are needed
	optimizer *optim.Optimizer
	state     *optim.State
	step      int
	chain     digest.Sum
	digest    digest.Sum // the state's digest if it is due at this step; else zero
	unhashed  bool       // see NewTrainStateWithoutRows

	incoming map[int]*incoming
	window   int            // see LimitBufferedGradients
	ahead    *floats.Buffer // the vector by which UpdateEarly has changed the state, or nil
	last     *Gradient      // the gradient of step−1, kept for peers that missed it
	rows     []*api.StepRow // the uncommitted rows before step, in order
}

type incoming struct {
	row   *api.StepRow
	data  *Reassembler // from one sender
	parts *parts       // from many
}

// whole returns the gradient's floats if all have arrived, else nil.
func (in *incoming) whole() ([]float32, *floats.Buffer) {
	switch {
	case in.data != nil && in.data.Complete():
		return in.data.Data(), in.data.Buffer()
	case in.parts != nil && len(in.parts.missing) == 0:
		return in.parts.buffer.Floats, in.parts.buffer
	}
	return nil, nil
}

// NewTrainState starts from a state: the initial one, a checkpoint, or one fetched from a
// replica. The keeper owns it from then on.
func NewTrainState(j *Job, s *optim.State, step int, chain digest.Sum) *TrainState {
	k := newKeeper(j, s)
	k.Restore(s, step, chain, nil)
	return k
}

// NewTrainStateWithoutRows starts from state 0 of a job whose rows are not kept. It never hashes the state.
func NewTrainStateWithoutRows(j *Job, s *optim.State) *TrainState {
	k := newKeeper(j, s)
	k.unhashed = true
	k.Restore(s, 0, digest.Sum{}, nil)
	return k
}

func newKeeper(j *Job, s *optim.State) *TrainState {
	return &TrainState{job: j, forms: FormsOf(j.Recipe, s.Tensors()), optimizer: optim.New(j.Rule, nil), incoming: map[int]*incoming{}, window: MaxBufferedGradients}
}

func (k *TrainState) digestDue() bool { return !k.unhashed && k.job.Sequence.DigestDue(k.step) }

// UseThreads divides the arithmetic on states and gradients among r's threads. The bits do not
// change. r must not be used elsewhere during a call of the keeper.
func (k *TrainState) UseThreads(r optim.Runner) { k.optimizer = optim.New(k.job.Rule, r) }

// CacheFactorProducts lets the keeper use the memory that optim.KeptFloats says. Call it after Share.
func (k *TrainState) CacheFactorProducts() { k.optimizer.KeepProducts() }

// LimitBufferedGradients makes the keeper buffer fewer gradients beyond the next one than MaxBufferedGradients.
func (k *TrainState) LimitBufferedGradients(gradients int) {
	k.window = min(gradients, MaxBufferedGradients)
}

// Restore replaces the state by a later one that was fetched. It keeps the gradients that have
// arrived since.
func (k *TrainState) Restore(s *optim.State, step int, chain digest.Sum, rows []*api.StepRow) {
	k.undo()
	if step < k.job.Sequence.Stop {
		k.job = k.job.StoppedAt(0)
	}
	k.state, k.step, k.chain, k.last, k.rows = s, step, chain, nil, rows
	k.noteDigest()
	k.forget()
}

// Job is the state's job.
func (k *TrainState) Job() *Job { return k.job }

// Step is t, the number of steps that led to the state.
func (k *TrainState) Step() int { return k.step }

// Chain is c(t).
func (k *TrainState) Chain() digest.Sum { return k.chain }

// Digest is the digest of the state if one is due, otherwise zero.
func (k *TrainState) Digest() digest.Sum { return k.digest }

// State is the state itself. The caller may only read it, and not during Apply or
// UpdateEarly.
func (k *TrainState) State() *optim.State {
	k.undo()
	return k.state
}

// LastGradient is the gradient of step t−1, or nil.
func (k *TrainState) LastGradient() *Gradient { return k.last }

// UncommittedRows are the rows of the steps before t that are not committed, in order.
func (k *TrainState) UncommittedRows() []*api.StepRow { return k.rows }

// DropRowsBefore drops the rows of the steps before n.
func (k *TrainState) DropRowsBefore(n int) {
	for len(k.rows) > 0 && int(k.rows[0].Step) < n {
		k.rows = k.rows[1:]
	}
}

// Form is the form of the gradient of step t.
func (k *TrainState) Form() *gradient.Form { return k.forms.ForStep(k.step) }

// Forms are the forms of all of the job's gradients.
func (k *TrainState) Forms() *Forms { return k.forms }

// vector is a gradient of the keeper's step. An evaluation has no data.
func (k *TrainState) vector(data []float32) gradient.Vector {
	if len(data) == 0 {
		return gradient.Vector{Form: k.Form()}
	}
	if len(k.cuts) == 0 {
		k.cuts = k.job.Sequence.Cuts(k.cuts, k.step, 0, k.job.Recipe.MicroBatches)
	}
	return gradient.Vector{Form: k.Form(), Cuts: k.cuts, Data: data}
}

// GradientLen is the number of floats in the gradient of step t, 0 for an evaluation.
func (k *TrainState) GradientLen(t int) int {
	step := k.job.Sequence.At(t)
	if step.Evaluation {
		return 0
	}
	return k.forms.ForStep(t).Len(step.Examples)
}

// AddChunk adds a chunk from the stream, and the row that comes with the first one. It
// returns how many of the step's chunks have arrived. It drops a chunk that is not needed
// or malformed, with an error that may be a bus.RejectReason.
func (k *TrainState) AddChunk(c *api.Gradient, data []float32) (count int, err error) {
	if err := k.useless(c.RecipeHash, c.Step); err != nil {
		return 0, err
	}
	if c.Chunks < 1 || c.Chunks > MaxChunks {
		return 0, fmt.Errorf("gradient %d comes in %d chunks", c.Step, c.Chunks)
	}
	in := k.at(int(c.Step))
	if in.data == nil || in.data.Chunks() != int(c.Chunks) {
		in.data = NewReassembler(int(c.Chunks)) // another sender has other chunks: begin again
	}
	fresh, err := in.data.Add(k.GradientLen(int(c.Step)), int(c.Chunks), int(c.Chunk), data)
	if err != nil {
		return 0, fmt.Errorf("gradient %d: %w", c.Step, err)
	}
	if c.Row != nil {
		err = k.AddRow(c.Row)
	}
	if !fresh {
		err = bus.Duplicate
	}
	return in.data.ReceivedChunks(), err
}

// Retain retains the buffer of the chunk of gradient t that was added last, if the keeper
// uses its memory.
func (k *TrainState) Retain(t int, b *floats.Buffer) {
	if in := k.incoming[t]; in != nil && in.data != nil {
		in.data.Retain(b)
	}
}

// AddRow adds a row from the stream, or returns why it is not needed.
func (k *TrainState) AddRow(r *api.StepRow) error {
	if err := k.useless(r.RecipeHash, r.Step); err != nil {
		return err
	}
	k.at(int(r.Step)).row = r
	return nil
}

// AddGradient adds a gradient that was fetched.
func (k *TrainState) AddGradient(g *Gradient) {
	if k.AddRow(g.Row) != nil || len(g.Data) != k.GradientLen(g.Step()) {
		return
	}
	whole := NewReassembler(1)
	if _, err := whole.Add(len(g.Data), 1, 0, g.Data); err == nil {
		k.at(g.Step()).data = whole
	}
}

// useless returns why a message about a recipe's step t is not needed, or nil.
func (k *TrainState) useless(recipe []byte, t uint64) error {
	switch {
	case !bytes.Equal(recipe, k.job.Hash[:]):
		return bus.WrongRecipe
	case !k.wanted(t):
		return bus.WrongStep
	}
	return nil
}

func (k *TrainState) wanted(t uint64) bool {
	return t >= uint64(k.step) && t <= uint64(k.step+k.window) && t < uint64(k.job.Sequence.Len())
}

func (k *TrainState) at(t int) *incoming {
	in := k.incoming[t]
	if in == nil {
		in = &incoming{}
		k.incoming[t] = in
	}
	return in
}

// NextGradient returns the gradient of step t when all of it has arrived. Its chain and digests must
// be those of our state and of the data. Otherwise Next drops it and returns an error, and
// the gradient is fetched again.
func (k *TrainState) NextGradient() (*Gradient, error) {
	in := k.incoming[k.step]
	if in == nil || in.row == nil {
		return nil, nil
	}
	g := &Gradient{Row: in.row}
	if k.GradientLen(k.step) > 0 {
		if g.Data, g.Buffer = in.whole(); g.Data == nil {
			return nil, nil
		}
	}
	if err := k.check(g); err != nil {
		delete(k.incoming, k.step)
		return nil, fmt.Errorf("gradient %d: %w: %w", k.step, bus.DigestMismatch, err)
	}
	return g, nil
}

func (k *TrainState) check(g *Gradient) error {
	r := g.Row
	sum, clip := k.optimizer.Gradient(k.vector(g.Data), sumsOf(r))
	next := digest.Next(k.chain, sum)
	switch {
	case !bytes.Equal(r.Chain, k.chain[:]):
		return fmt.Errorf("%w: its chain is %.8x, ours %.8x", ErrStateDiffers, r.Chain, k.chain[:])
	case !bytes.Equal(r.GradientDigest, sum[:]):
		return fmt.Errorf("its digest is %x, its row says %x", sum, r.GradientDigest)
	case !bytes.Equal(r.ChainNext, next[:]):
		return fmt.Errorf("its row's next chain %.8x should be %.8x", r.ChainNext, next[:])
	case len(r.StateDigest) > 0 && !k.digest.IsZero() && !bytes.Equal(r.StateDigest, k.digest[:]):
		return fmt.Errorf("%w: ours is %s, the leader's %x", ErrStateDiffers, k.digest, r.StateDigest)
	}
	return k.checkRow(r, clip, len(g.Data))
}

// checkRow checks the fields that no digest covers against the recipe and the gradient:
// Apply uses them as they are.
func (k *TrainState) checkRow(r *api.StepRow, clip float32, floats int) error {
	m := uint32(k.job.Recipe.MicroBatches)
	examples, lr := k.job.Sequence.At(k.step).Examples, k.job.Recipe.LearningRate(k.step)
	switch {
	case r.LearningRate != lr || r.ClipFactor != clip:
		return fmt.Errorf("its row has learning rate %g and clip factor %g, want %g and %g", r.LearningRate, r.ClipFactor, lr, clip)
	case int(r.Examples) != examples || r.Correct > r.Top5 || r.Top5 > r.Examples:
		return fmt.Errorf("its row has %d and, within the top 5, %d of %d examples correct, the step has %d", r.Correct, r.Top5, r.Examples, examples)
	case int64(r.Chunks) > int64(floats) || (r.Chunks == 0) != (floats == 0):
		return fmt.Errorf("its row has %d chunks for %d floats", r.Chunks, floats)
	}
	for _, s := range r.Shares {
		if int64(s.Worker) >= int64(len(r.Workers)) || s.Low >= s.High || s.High > m {
			return fmt.Errorf("its row gives micro-batches [%d,%d) to worker %d of %d", s.Low, s.High, s.Worker, len(r.Workers))
		}
	}
	return CheckMetrics(k.job.Recipe.Data.Answers(), k.job.Sequence.At(k.step), r.Measured)
}

// Apply takes state t to t+1 by a gradient that Next returned or the caller made.
func (k *TrainState) Apply(g *Gradient) {
	if g.Step() != k.step {
		panic(fmt.Sprintf("state: gradient %d applied to state %d", g.Step(), k.step))
	}
	if g.Buffer != k.ahead {
		k.undo()
	}
	k.ahead = nil
	evaluated, v := k.job.Sequence.At(k.step).Evaluation, k.vector(g.Data)
	at := k.job.update(k.step, g.Row.LearningRate, g.Row.ClipFactor)
	if len(g.Data) > 0 {
		k.state.Enter(k.step)
	}
	k.step++
	k.chain = digest.Sum(g.Row.ChainNext)
	if k.last != nil {
		k.last.Buffer.Release()
	}
	k.last = g
	k.rows = append(k.rows, g.Row)
	switch due := k.digestDue(); {
	case len(g.Data) > 0 && k.job.Recipe.BetweenStages(k.step):
		k.optimizer.Apply(k.state, v, at, false)
		k.state.Leave(k.job.Recipe.StageAt(k.step-1).Index == k.job.Recipe.LastStage().Index)
		k.noteDigest()
	case len(g.Data) > 0:
		k.digest = k.optimizer.Apply(k.state, v, at, due)
	case !evaluated: // an evaluation leaves the state and its digest as they are
		k.noteDigest()
	}
	k.forget()
}

func (k *TrainState) noteDigest() {
	k.digest = digest.Sum{}
	if k.digestDue() {
		k.digest = k.optimizer.Digest(k.state)
	}
}

// forget drops what belongs to earlier steps.
func (k *TrainState) forget() {
	k.cuts = k.cuts[:0]
	maps.DeleteFunc(k.incoming, func(t int, _ *incoming) bool { return t < k.step })
}

// NewRow makes the row of a gradient from state t, or of an evaluation.
func (k *TrainState) NewRow(data []float32, sums digest.Sums) *api.StepRow {
	g, clip := k.optimizer.Gradient(k.vector(data), sums)
	return k.row(g, clip, sums)
}

// Mean writes the mean of the gradients from state t to mean, rounds it to the wire's format,
// and makes its row. total writes the sum; nil: mean holds it. finite reports whether all
// of it is finite.
func (k *TrainState) Mean(mean []float32, total optim.Total, sums digest.Sums) (row *api.StepRow, finite bool) {
	g, clip, finite := k.optimizer.Mean(k.job.Recipe.BFloat16(), k.vector(mean), total, sums)
	return k.row(g, clip, sums), finite
}

// MeanPart writes a part of Mean's result, before the rest of the sum has arrived.
func (k *TrainState) MeanPart(part []float32, first int, total optim.Total) (finite bool) {
	return k.optimizer.MeanPart(k.job.Recipe.BFloat16(), k.Form(), part, first, total, k.job.Sequence.At(k.step).Examples)
}

func (k *TrainState) row(sum digest.Gradient, clip float32, sums digest.Sums) *api.StepRow {
	next := digest.Next(k.chain, sum)
	row := &api.StepRow{
		RecipeHash: k.job.Hash[:], Step: uint64(k.step),
		Chain: bytes.Clone(k.chain[:]), ChainNext: next[:], GradientDigest: sum[:],
		LossSum: sums.Loss, Correct: uint32(sums.Correct), Top5: uint32(sums.Top5), Examples: uint32(sums.Examples),
		LearningRate: k.job.Recipe.LearningRate(k.step), ClipFactor: clip,
	}
	if !k.digest.IsZero() {
		row.StateDigest = bytes.Clone(k.digest[:])
	}
	return row
}

func sumsOf(r *api.StepRow) digest.Sums {
	return digest.Sums{Loss: r.LossSum, Correct: int(r.Correct), Top5: int(r.Top5), Examples: int(r.Examples)}
}

// ExampleCount is the number of examples in micro-batches [low, high) of step t.
func ExampleCount(s job.Sequence, t, low, high int) int {
	first, _ := s.Positions(t, low)
	_, last := s.Positions(t, high-1)
	return last - first
}
