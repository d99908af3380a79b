package state

import (
	"errors"
	"fmt"
	"math"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/job/plateau"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/job"
	"convoy/optim"
)

// NoPretrainedWeightNaN marks the parameters that pretrained weights do not set. It is a
// NaN, which no real weight can be.
var NoPretrainedWeightNaN = math.Float32frombits(0x7fc00000)

// MarkWeightsAbsent sets all parameters to NoPretrainedWeightNaN, the NaN that marks parameters
// without a pretrained value.
func MarkWeightsAbsent(params []float32) {
	threads.Split(len(params), 1<<19, func(low, high int) {
		for i := low; i < high; i++ {
			params[i] = NoPretrainedWeightNaN
		}
	})
}

// ToBlob returns a training state as a blob, the stored form from which other
// jobs can start. The blob's parts are the parameters and the optimizer's
// slots, and its pages are the fixed-size slices that the state's digest
// hashes. The blob shares the memory of s, which must not change.
func ToBlob(s *optim.State) (*core.Blob, error) {
	return core.NewBlob(floats.Bytes(s.Params), lists.Map(s.Slots, floats.Bytes)...)
}

// OpenWarmStartBlob opens the stored training state or pretrained weights from which a
// job starts.
func OpenWarmStartBlob(store *core.Store, from job.Start) (*core.Blob, error) {
	sum, err := digest.Parse(from.Manifest)
	if err != nil {
		return nil, err
	}
	blob, err := store.Blob(sum)
	if err != nil {
		return nil, fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	return blob, nil
}

// LoadWarmStartState overwrites a job's freshly initialised state with the stored values from
// which the job starts. blob is the blob that r.Stored names: the state of the
// job that r continues, or pretrained weights. Parameters without a pretrained
// value keep their initial values.
func LoadWarmStartState(r job.Recipe, blob *core.Blob, initial *optim.State) error {
	vectors, continues := append([][]float32{initial.Params}, initial.Slots...), r.Schedule.Start != job.Start{}
	return readWarmStartBlob(r, blob, len(initial.Params), initial.Names, func(vector, leaf int, values []float32) {
		into := digest.LeafAt(vectors[vector], leaf)
		if continues {
			copy(into, values)
			return
		}
		for i, v := range values {
			if !math.IsNaN(float64(v)) {
				into[i] = v
			}
		}
	})
}

// VerifyWarmStartBlob verifies the size and the digest of the stored state or pretrained
// weights from which a job starts. It returns the error that loading them would
// return for a network with paramCount parameters, without allocating a state.
func VerifyWarmStartBlob(r job.Recipe, blob *core.Blob, paramCount int) error {
	return readWarmStartBlob(r, blob, paramCount, optim.StateFor(r, nil, nil).Names, func(int, int, []float32) {})
}

// readWarmStartBlob reads the stored state from which a job starts, and calls visit
// for each fixed-size slice (leaf) of each vector. Vector 0 is the parameters,
// and the optimizer's slots follow. Afterwards it verifies the digest of the
// whole state.
func readWarmStartBlob(r job.Recipe, blob *core.Blob, paramCount int, slotNames []string, visit func(vector, leaf int, values []float32)) error {
	vectors := []digest.Hashed{{Name: "params", Len: paramCount}}
	// Only the state of a continued job includes optimizer slots.
	// Pretrained weights do not.
	if r.Schedule.Start != (job.Start{}) {
		for _, name := range slotNames {
			vectors = append(vectors, digest.Hashed{Name: name, Len: paramCount})
		}
	}
	want, buffer := r.Stored().State, make([]float32, digest.LeafFloats)
	err := blob.Read(len(vectors), 4*paramCount, func(vector, leaf int, content []byte) {
		values := buffer[:len(content)/4]
		copy(floats.Bytes(values), content)
		vectors[vector].Leaves = append(vectors[vector].Leaves, digest.LeafOf(values))
		visit(vector, leaf, values)
	})
	switch {
	case errors.Is(err, core.ErrBlobSize):
		return fmt.Errorf("state %s to start from does not have the %d parameters of this network and the optimizer's values for them: name a run of the same network", want, paramCount)
	case err != nil:
		return fmt.Errorf("state %s to start from: %w", want, err)
	}
	if r.Schedule.Start != (job.Start{}) {
		// The recipe has the state of a plateau schedule, but the digest covers it too.
		vectors = plateau.AppendHashed(vectors, optim.StateFor(r, nil, nil).Plateau)
	}
	if got := digest.OfLeaves(optim.DigestTag, vectors...).String(); got != want {
		return fmt.Errorf("state %s to start from: what is stored for it has the digest %s: resubmit the job from its run", want, got)
	}
	return nil
}
