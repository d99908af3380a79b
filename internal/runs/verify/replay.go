package verify

import (
	"cmp"
	"context"
	"fmt"
	"slices"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/internal/numeric/tree"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/optim"
)

// machine is a cluster in one process: it computes all micro-batches as a worker does, and
// applies their gradient as a replica does.
type machine struct {
	computer   *compute.Computer
	trainState *state.TrainState
	root       tree.Node
	grad       []float32
}

// afford returns an error if a machine for a recipe does not fit into memory, with state 0, the
// state that it starts from, and as much of the data set as core.OpenShards holds.
func afford(r job.Recipe) error {
	net, err := models.ForRecipe(r)
	if err != nil {
		return err
	}
	need, err := models.NeedOf(r)
	if err != nil {
		return err
	}
	m := net.Memory(r.Batch, max(1, r.MicroBatches))
	state := m.Parameters * (1 + len(optim.RuleFor(r).Slots()))
	computing := int64(2*state+m.Total()) / 5 * 6
	if r.Local() { // a replica has its own state
		computing = max(computing, need.Worker-need.Data+int64(state))
	}
	bytes := computing + max(need.Data, min(need.Set, host.Memory()/4))
	return host.Afford("computing a whole batch", bytes, "")
}

func newMachine(ctx context.Context, j *state.Job, from begin, chain digest.Sum, set *core.Set, lazy *core.Lazy, o Options) (*machine, error) {
	net, err := models.ForRecipe(j.Recipe)
	if err != nil {
		return nil, err
	}
	computer, err := compute.New(ctx, j, net.On(o.Device, o.Note), set, lazy, o.Pool)
	if err != nil {
		return nil, err
	}
	computer.LimitEvaluationBatchSize(j.Recipe.Batch) // so that afford covers it
	computer.SetCancelChannel(ctx.Done())             // a round can take minutes
	// The cache is its own and starts empty, so it trusts no worker's features.
	features := min(compute.DefaultFeatureCacheBytes, host.Memory()/16)
	computer.UseFeatureCache(compute.NewFeatureCache(features), features)
	trainState := state.NewTrainState(j, from.state, from.step, chain)
	trainState.UseThreads(o.Pool)
	return &machine{
		computer: computer, trainState: trainState,
		root: tree.Node{Low: 0, High: j.Recipe.MicroBatches},
	}, nil
}

// learnFrom gives the machine the teacher of its job.
func (m *machine) learnFrom(ctx context.Context, open func(context.Context) (*core.Blob, error), o Options) error {
	blob, err := open(ctx)
	if err != nil {
		return fmt.Errorf("the teacher: %w", err)
	}
	return m.computer.LoadTeacher(blob, o.Device, o.Note)
}

// compute computes the next step and returns its row. The job stops early at state stop, unless
// that is 0. An evaluation gets its Measured if measured is true, a final test with the thresholds.
func (m *machine) compute(stop int, measured bool, thresholds []float32) *api.StepRow {
	t := m.trainState.Step()
	if m.trainState.ApplyEarlyStop(stop) {
		m.computer.SetEarlyStopStep(stop)
	}
	m.computer.Schedule(t, []tree.Node{m.root})
	j, length := m.trainState.Job(), m.trainState.GradientLen(t)
	m.grad = slices.Grow(m.grad[:0], length)[:length]
	out := m.grad
	if length == 0 && measured {
		out = make([]float32, m.computer.PredictionsLen(t, m.root))
	}
	sums := m.computer.ComputeBlock(m.trainState.State(), t, m.root, out, nil)
	if length > 0 {
		row, _ := m.trainState.AverageGradient(m.grad, nil, sums) // records only have finite gradients
		return row
	}
	row := m.trainState.NewLedgerRow(nil, sums)
	if measured { // answers that are not valid give an empty Measured, which differs from any record
		row.Measured = cmp.Or(state.ComputeEvaluationMetrics(&j.Recipe, j.StepSequence.At(t), out, thresholds), &api.Measured{})
	}
	return row
}

// apply applies the step that compute has just computed.
func (m *machine) apply(row *api.StepRow) {
	m.trainState.Apply(&state.Gradient{LedgerRow: row, Data: m.grad})
	m.trainState.DropLedgerRowsBefore(m.trainState.Step()) // rows need no commit here
}

// ledgerRow converts a computed row to the ledger's form, without workers and times.
func ledgerRow(r *api.StepRow, step job.Step) *api.LedgerRow {
	return &api.LedgerRow{
		Step: r.Step, Evaluation: step.Evaluation, Validation: step.Validation, Final: step.Final, Epoch: uint32(step.Epoch) + 1,
		Chain: r.ChainNext, GradientDigest: r.GradientDigest, StateDigest: r.StateDigest,
		LossSum: r.LossSum, Correct: r.Correct, Top5: r.Top5, Examples: r.Examples, Measured: r.Measured,
	}
}
