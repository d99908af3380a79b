package protocol

import (
	"bytes"
	"slices"
	"sync"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/state"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/tree"
	"convoy/job"
	"convoy/optim"
	"convoy/test/toyjob"
)

// truth is state t as one process without faults computes it.
type truth struct {
	chain    digest.Sum
	digest   digest.Sum
	first    []byte        // see beginning
	measured *api.Measured // of the step before
}

// beginning returns the bytes of a state without the layer of toyjob.Wide.
func beginning(s *optim.State) []byte {
	first := slices.Clone(s.Params[:toyjob.Floats])
	for _, slot := range s.Slots {
		first = append(first, slot[:min(len(slot), toyjob.Floats)]...)
	}
	return floats.Bytes(first)
}

// begins reports whether first is the beginning of a state.
func begins(s *optim.State, first []byte) bool {
	first, same := bytes.CutPrefix(first, floats.Bytes(s.Params[:toyjob.Floats]))
	for i := 0; same && i < len(s.Slots); i++ {
		first, same = bytes.CutPrefix(first, floats.Bytes(s.Slots[i][:min(len(s.Slots[i]), toyjob.Floats)]))
	}
	return same && len(first) == 0
}

// truths are computed once for all simulations.
var truths sync.Map

// simTruth returns the states of a job that stops early at state stop, or with 0 does not.
func simTruth(r job.Recipe, stop int) []truth {
	key := [2]any{r.Hash(), stop}
	all, known := truths.Load(key)
	if !known {
		all, _ = truths.LoadOrStore(key, computeTruth(r, stop))
	}
	return all.([]truth)
}

// computeTruth computes all states in one process.
func computeTruth(r job.Recipe, stop int) []truth {
	j := state.NewJob(toyjob.ID, r)
	s := toyjob.Initial(j)
	k := state.NewTrainState(j, s, 0, digest.Chain0(j.RecipeHash, s.Digest()))
	all := []truth{{k.ChainHash(), k.State().Digest(), beginning(k.State()), nil}}
	var thresholds []float32
	for t := range j.WithEarlyStop(stop).StepSequence.Len() {
		k.ApplyEarlyStop(stop)
		data, sums := toyjob.Partial(j.WithEarlyStop(stop), t, tree.Node{Low: 0, High: r.MicroBatches}, k.State().Params)
		if len(data) > 0 {
			for i := range min(len(data), toyjob.Floats) {
				data[i] /= float32(sums.Examples)
			}
		}
		if r.BFloat16() {
			floats.RoundBF16(data)
		}
		var measured *api.Measured
		if step, form := k.Job().StepSequence.At(t), r.Data.Answers(); step.Evaluation {
			answers := toyjob.Answers(k.Job(), t, tree.Node{Low: 0, High: r.MicroBatches}, k.State().Params)
			result := form.Of(answers, thresholds)
			if step.Validation {
				result = r.Validated(answers)
				thresholds = result.Thresholds
			}
			measured = api.NewMeasured(result)
		}
		k.Apply(&state.Gradient{LedgerRow: k.NewLedgerRow(data, sums), Data: data})
		all = append(all, truth{k.ChainHash(), k.State().Digest(), beginning(k.State()), measured})
	}
	return all
}
