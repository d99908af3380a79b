package control

import (
	"bytes"
	"slices"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/ledger"
	"convoy/internal/cluster/state"
)

// commitSteps applies a StepCommit entry: it advances a running job's committed
// step, and returns one ledger row for each new step. It changes nothing and
// returns nil unless the entry is well formed and continues exactly from the
// job's committed step and chain hash (the running hash of all gradients).
func (c *FSM) commitSteps(s *api.StepCommit, nowUnixNanos int64) []*api.LedgerRow {
	r := c.cloneRunningJob(s.Job)
	continuesCommittedSteps := r != nil && s.First == r.Committed && bytes.Equal(s.ChainBefore, r.Chain)
	if !continuesCommittedSteps || len(s.Rows) == 0 {
		return nil
	}
	recipe, err := c.jobs.lazyRecipeOf(r)()
	if err != nil {
		return nil
	}
	seq := StepSequenceWithEarlyStop(r, recipe.Sequence())
	if int(s.First)+len(s.Rows) > seq.Len() || slices.ContainsFunc(s.Rows, isMalformedLedgerRow) {
		return nil
	}
	for i, row := range s.Rows {
		if state.ValidateEvaluationMetrics(recipe.Data.Answers(), seq.At(int(s.First)+i), row.Measured) != nil {
			return nil
		}
	}
	r.RecordChain = ledger.NextRecordChainHash(r.RecordChain, s, nowUnixNanos)
	rows := ledger.RowsFromCommit(seq, s, nowUnixNanos, r.RecordChain)
	for _, row := range rows {
		c.updateJobRecordFromLedgerRow(r, row)
		if r.Course != nil {
			ledger.AddRowToTrainingCurve(r.Course, row, &recipe)
		}
		r.Standing = ledger.BestEpochStatusAfter(r.Standing, row, &recipe, r.Submit.CheckpointBest)
	}
	if seq.Val > 0 && r.Standing.GetStopStep() > 0 {
		// A sweep's trial that has triggered early stopping must not wait at a
		// rung of successive halving, because only its final test evaluation
		// remains.
		r.HoldStep = 0
	}
	r.Committed += uint64(len(rows))
	r.Chain = rows[len(rows)-1].Chain
	c.jobs.put(r)
	return rows
}

// isMalformedLedgerRow reports whether a step's row in a StepCommit entry has a
// digest of the wrong length or inconsistent example counts. The ledger file
// would reject such a row.
func isMalformedLedgerRow(r *api.CommittedRow) bool {
	badGradientDigest := len(r.GradientDigest) != len(digest.Gradient{})
	badCounts := r.Examples == 0 || r.Correct > r.Top5 || r.Top5 > r.Examples
	badStateDigest := len(r.StateDigest) != 0 && len(r.StateDigest) != len(digest.Sum{})
	return badGradientDigest || badCounts || badStateDigest
}

// updateJobRecordFromLedgerRow copies the results of one committed step into
// the job record r: the state digest, the training loss or evaluation metrics,
// and which workers contributed.
func (c *FSM) updateJobRecordFromLedgerRow(r *api.JobRecord, row *api.LedgerRow) {
	if len(row.StateDigest) > 0 {
		r.LastDigest, r.LastDigestStep = row.StateDigest, row.Step
	}
	if row.Blank {
		return
	}
	if row.Validation {
		r.Validation, r.Thresholds = api.SummaryOf(row), row.Measured.GetThresholds()
		return
	}
	if row.Evaluation {
		test := api.SummaryOf(row)
		r.HasTest, r.TestLoss, r.TestAccuracy, r.TestTop5, r.TestMeasured = true, test.Loss, test.Accuracy, test.Top5, test.Measured
		return
	}
	r.HasTrainLoss, r.TrainLoss = true, ledger.MeanLoss(row)
	if r.WorkersUsed == nil {
		r.WorkersUsed = map[string]uint64{}
	}
	for _, s := range row.Shares {
		if int(s.Worker) < len(row.Workers) {
			r.WorkersUsed[row.Workers[s.Worker]]++
		}
	}
}

// InitialChainHash returns a job's chain hash before step 0. The chain hash is
// a running hash that starts from the recipe and the initial state, and then
// covers each gradient. ok is false if the job has not started.
func InitialChainHash(r *api.JobRecord) (hash digest.Sum, ok bool) {
	return digest.FromBytes(r.GetStart().GetChain())
}
