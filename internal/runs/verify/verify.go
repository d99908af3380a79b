// Package verify checks the records of runs. Run.Verify recomputes steps and compares them with
// the record. Diff finds the first difference between two runs.
//
// A step counts as verified if this machine recomputed it with the code of workers and replicas,
// from state 0 or another state of the run, and got exactly the recorded values. The package knows
// neither clusters nor folders: the caller provides records, states and data.
package verify

import (
	"cmp"
	"context"
	"encoding/hex"
	"errors"
	"fmt"
	"iter"
	"time"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/state"
	"convoy/internal/data/core"
	"convoy/job"
	"convoy/kernels"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

// A Run is a job's record, with the states and data to recompute its steps from.
type Run struct {
	Recipe job.Recipe
	Rows   iter.Seq2[*api.LedgerRow, error] // of the ledger, from step 0 on
	// Start opens the weights or the state that the run started from. It may be nil if the
	// recipe names none.
	Start func(ctx context.Context) (*core.Blob, error)
	// Teacher likewise opens the recipe's teacher.
	Teacher func(ctx context.Context) (*core.Blob, error)
	// States has the available checkpoints in any order.
	States []State
	// Digests has digests of states by step, from other sources than the ledger.
	Digests map[int]digest.Sum
	// Data opens the job's data set. A lazy set can be used until life ends, and calls fail
	// if it cannot read on; lazy is nil if the whole set is in memory.
	Data func(life context.Context, fail func(error)) (set *core.Set, lazy *core.Lazy, err error)
}

// A State is an available checkpoint.
type State struct {
	Step int
	// File downloads the checkpoint if necessary, and returns its path.
	File func(ctx context.Context) (path string, err error)
}

// Options are the settings of Verify.
type Options struct {
	From, To int           // steps [From, To); a negative To means all recorded steps
	Pool     *kernels.Pool // used only by Verify while it runs
	Device   nn.Device     // computes the networks in place of the CPU; may be nil
	// Progress, if not nil, is called after each step.
	Progress func(done, total int)
	// Note, if not nil, is called with unexpected findings that are not errors.
	Note func(text string)
}

// A Report is the result of Verify.
type Report struct {
	From, To int           // steps [From, To)
	Start    int           // the state that computing started from
	Verified int           // number of steps that agree with the record
	Took     time.Duration // of computing
	// First is the first step that differs, nil if there is none. A has the ledger's values,
	// B the computed ones. It can be before From, because computing may start earlier and
	// the chains are checked from step 0.
	First *Difference
}

// Verify checks the chains of the record, recomputes steps, and compares them with the record.
// The report says whether a step differs. An error means that Verify could not find out.
func (r Run) Verify(ctx context.Context, o Options) (Report, error) {
	if o.Progress == nil {
		o.Progress = func(int, int) {}
	}
	if o.Note == nil {
		o.Note = func(string) {}
	}
	if err := afford(r.Recipe); err != nil {
		return Report{}, err
	}
	initial, err := r.initial(ctx)
	if err != nil {
		return Report{}, err
	}
	rec, err := r.record(initial.Digest())
	if err != nil {
		return Report{}, err
	}
	report := Report{From: o.From, To: o.To, First: rec.broken}
	if report.To < 0 {
		report.To = len(rec.rows)
	}
	if rec.broken != nil {
		return report, nil
	}
	if len(rec.rows) == 0 {
		return Report{}, errors.New("the ledger has no steps yet: wait until the first ones are committed")
	}
	if report.From < 0 || report.From >= report.To || report.To > len(rec.rows) {
		return Report{}, fmt.Errorf("steps %d to %d cannot be verified: the ledger has %d, from 0 on: name some of them with --steps", report.From, report.To-1, len(rec.rows))
	}
	from, err := r.start(ctx, rec, initial, report.From, o.Note)
	if err != nil {
		return Report{}, err
	}
	report.Start = from.step
	if from.step < report.From {
		o.Note(fmt.Sprintf("no checkpoint of state %d; recomputing from state %d", report.From, from.step))
	}
	began := time.Now()
	err = r.replay(ctx, rec, from, &report, o)
	report.Took = time.Since(began)
	return report, err
}

// initial returns state 0, which follows from the recipe or is the state that it names.
func (r Run) initial(ctx context.Context) (*optim.State, error) {
	s, err := models.Initial(r.Recipe)
	if err != nil || r.Recipe.Stored() == (job.Start{}) {
		return s, err
	}
	blob, err := r.Start(ctx)
	if err != nil {
		return nil, err
	}
	return s, state.LoadWarmStartState(r.Recipe, blob, s)
}

// record is the part of the ledger whose chains link.
type record struct {
	chain0     digest.Sum
	rows       []*api.LedgerRow
	standing   *api.Standing // after the rows; it says where the job must stop early
	thresholds []float32     // of the last validation, if it has one for each class
	broken     *Difference   // the first row that does not link
}

// chain is c(t).
func (r *record) chain(t int) digest.Sum {
	if t == 0 {
		return r.chain0
	}
	return digest.Sum(r.rows[t-1].GetChain())
}

// record reads the rows and checks that they start with state 0 and that their chains link.
func (r Run) record(initial digest.Sum) (*record, error) {
	rec := &record{chain0: digest.Chain0(r.Recipe.HashAt(0), initial)}
	steps := r.Recipe.Sequence().Len()
	rows := func(yield func(*api.LedgerRow, error) bool) {
		for row, err := range r.Rows {
			if held := row.GetStateDigest(); row.GetStep() == 0 && len(held) > 0 && string(held) != string(initial[:]) {
				rec.broken = &Difference{Field: Field{stateDigest, hex.EncodeToString(held), initial.String()}}
				return
			}
			if !yield(row, err) {
				return
			}
		}
	}
	for row, err := range ledger.VerifyHashChains(rec.chain0, rows) {
		if broken, is := errors.AsType[*ledger.BrokenChainError](err); is {
			rec.broken = &Difference{Step: int(broken.Step), Field: Field{broken.ChainName, hex.EncodeToString(broken.StoredHash), hex.EncodeToString(broken.ComputedHash)}}
			return rec, nil
		}
		if err != nil {
			return nil, err
		}
		if len(rec.rows) == steps {
			return nil, fmt.Errorf("the ledger has step %d of a job of %d steps: it belongs to another recipe", row.GetStep(), steps)
		}
		rec.standing = ledger.BestEpochStatusAfter(rec.standing, row, &r.Recipe, "")
		if chosen := row.Measured.GetThresholds(); row.Validation && len(chosen) == r.Recipe.Data.Classes {
			rec.thresholds = chosen
		}
		rec.rows = append(rec.rows, &api.LedgerRow{ // without workers and times, to save memory
			Step: row.Step, Evaluation: row.Evaluation, Validation: row.Validation, Final: row.Final, Epoch: row.Epoch, Chain: row.Chain,
			GradientDigest: row.GradientDigest, StateDigest: row.StateDigest,
			LossSum: row.LossSum, Correct: row.Correct, Top5: row.Top5, Examples: row.Examples, Measured: row.Measured,
		})
	}
	return rec, nil
}

// begin is a state to start from.
type begin struct {
	state *optim.State
	step  int
}

// start finds the latest available state up to a step.
func (r Run) start(ctx context.Context, rec *record, initial *optim.State, step int, note func(string)) (begin, error) {
	for {
		best := State{}
		for _, s := range r.States {
			if s.Step > best.Step && s.Step <= step {
				best = s
			}
		}
		if best.Step == 0 {
			return begin{initial, 0}, nil
		}
		s, err := r.read(ctx, rec, best)
		if err == nil {
			return begin{s, best.Step}, nil
		}
		if ctx.Err() != nil {
			return begin{}, ctx.Err()
		}
		note(fmt.Sprintf("%v; going on with an earlier state", err))
		step = best.Step - 1
	}
}

// read reads a state and compares it with the record.
func (r Run) read(ctx context.Context, rec *record, of State) (*optim.State, error) {
	path, err := of.File(ctx)
	if err != nil {
		return nil, fmt.Errorf("state %d: %w", of.Step, err)
	}
	s, err := models.ZerosFor(r.Recipe)
	if err != nil {
		return nil, err
	}
	about, err := checkpoint.Load(path, s)
	if err != nil {
		return nil, err
	}
	due := rec.digest(of.Step)
	switch {
	case about.Recipe.HashAt(of.Step) != r.Recipe.HashAt(of.Step) || about.Step != of.Step || about.Chain != rec.chain(of.Step):
		err = fmt.Errorf("checkpoint %s is of another run", path)
	case !due.IsZero() && due != about.Digest:
		err = fmt.Errorf("checkpoint %s has a state with digest %s, the ledger says %s", path, about.Digest, due)
	}
	return s, err
}

// digest returns the recorded digest of state t, which the next step's row has; zero if
// there is none.
func (r *record) digest(t int) (sum digest.Sum) {
	if t < len(r.rows) {
		sum, _ = digest.FromBytes(r.rows[t].GetStateDigest())
	}
	return sum
}

// replay recomputes the report's steps and completes the report.
func (r Run) replay(ctx context.Context, rec *record, from begin, report *Report, o Options) (err error) {
	life, end := context.WithCancelCause(ctx)
	set, lazy, err := r.Data(life, end)
	if err != nil {
		end(nil)
		return fmt.Errorf("data set %s: %w", r.Recipe.Data.Name, err)
	}
	defer func() {
		end(nil)
		if lazy != nil {
			lazy.Wait()
		}
	}()
	m, err := newMachine(ctx, state.NewJob("", r.Recipe), from, rec.chain(from.step), set, lazy, o)
	if err == nil && r.Recipe.Taught() {
		err = m.learnFrom(life, r.Teacher, o)
	}
	if err != nil {
		return err
	}
	defer m.computer.Close() // before the data's life ends
	for t := from.step; t < report.To; t++ {
		row := m.compute(int(rec.standing.GetStopStep()), rec.rows[t].Measured != nil, rec.thresholds)
		if err := cmp.Or(context.Cause(life), set.Err()); err != nil { // the lazy set failed, so its examples are invalid
			return fmt.Errorf("step %d: %w", t, err)
		}
		computed := ledgerRow(row, m.trainState.Job().StepSequence.At(t))
		if report.First = differenceOf(t, compare(rec.rows[t], computed)); report.First != nil {
			return nil
		}
		m.apply(row)
		if t >= report.From {
			report.Verified++
		}
		if report.First = r.compareState(rec, t+1, m.trainState.StateDigest()); report.First != nil {
			return nil
		}
		o.Progress(t+1-from.step, report.To-from.step)
	}
	return nil
}

// compareState compares state t with its recorded digests, in the ledger's next row and
// elsewhere.
func (r Run) compareState(rec *record, t int, computed digest.Sum) *Difference {
	for _, recorded := range []digest.Sum{rec.digest(t), r.Digests[t]} {
		if !recorded.IsZero() && !computed.IsZero() && recorded != computed {
			return &Difference{Step: t, Field: Field{stateDigest, recorded.String(), computed.String()}}
		}
	}
	return nil
}
