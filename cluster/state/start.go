package state

import (
	"errors"
	"fmt"
	"math"

	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/lists"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/job"
	"convoy/optim"
)

// Absent marks the parameters that pretrained weights do not set. Weights are finite, so it
// is a NaN.
var Absent = math.Float32frombits(0x7fc00000)

// MarkAbsent sets all parameters to Absent.
func MarkAbsent(params []float32) {
	threads.Split(len(params), 1<<19, func(low, high int) {
		for i := low; i < high; i++ {
			params[i] = Absent
		}
	})
}

// ToBlob returns a state that jobs can start from. The blob's parts are the parameters and the
// optimizer's slots, and its pages are the leaves of the state's digest. It refers to s, which
// must not change.
func ToBlob(s *optim.State) (*core.Blob, error) {
	return core.NewBlob(floats.Bytes(s.Params), lists.Map(s.Slots, floats.Bytes)...)
}

// StoredBlob opens the blob that a job starts from.
func StoredBlob(store *core.Store, from job.Start) (*core.Blob, error) {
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

// Load changes the initial state of a recipe to its state 0. blob is the one that r.Stored names:
// the state of the job that r continues, or pretrained weights.
func Load(r job.Recipe, blob *core.Blob, initial *optim.State) error {
	vectors, continues := append([][]float32{initial.Params}, initial.Slots...), r.Schedule.Start != job.Start{}
	return read(r, blob, len(initial.Params), initial.Names, func(vector, leaf int, values []float32) {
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

// Check returns the error that Load would return for a network with this number of parameters,
// without the memory for its state.
func Check(r job.Recipe, blob *core.Blob, params int) error {
	return read(r, blob, params, optim.StateFor(r, nil, nil).Names, func(int, int, []float32) {})
}

// read gives take each leaf of the parameters, which are vector 0, and of the slots. Then it
// compares their digest.
func read(r job.Recipe, blob *core.Blob, params int, slots []string, take func(vector, leaf int, values []float32)) error {
	vectors := []digest.Hashed{{Name: "params", Len: params}}
	if r.Schedule.Start != (job.Start{}) { // pretrained weights have no slots
		for _, name := range slots {
			vectors = append(vectors, digest.Hashed{Name: name, Len: params})
		}
	}
	want, buffer := r.Stored().State, make([]float32, digest.LeafFloats)
	err := blob.Read(len(vectors), 4*params, func(vector, leaf int, content []byte) {
		values := buffer[:len(content)/4]
		copy(floats.Bytes(values), content)
		vectors[vector].Leaves = append(vectors[vector].Leaves, digest.LeafOf(values))
		take(vector, leaf, values)
	})
	switch {
	case errors.Is(err, core.ErrBlobSize):
		return fmt.Errorf("state %s to start from does not have the %d parameters of this network and the optimizer's values for them: name a run of the same network", want, params)
	case err != nil:
		return fmt.Errorf("state %s to start from: %w", want, err)
	}
	if got := digest.OfLeaves(optim.DigestTag, vectors...).String(); got != want {
		return fmt.Errorf("state %s to start from: what is stored for it has the digest %s: resubmit the job from its run", want, got)
	}
	return nil
}
