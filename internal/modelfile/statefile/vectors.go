package statefile

import (
	"context"
	"fmt"
	"io"
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/formats/safetensors"
	"convoy/internal/job/plateau"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/job"
	"convoy/optim"
)

// A Vector is the parameters or a slot of the optimizer, as a checkpoint has them.
type Vector struct {
	Name    string // in the state's digest
	Tensors []safetensors.Entry
	Values  []float32 // Len of them; if nil, Read only checks them
}

// Len returns the number of values.
func (v Vector) Len() (n int) {
	for _, t := range v.Tensors {
		n += t.Count
	}
	return n
}

// Vectors divides a file's tensors into the parameters of a network, the slots, and the state of a
// plateau schedule. A slot may lack parameters, and a file all slots: see package checkpoint.
func (m Meta) Vectors(h *safetensors.Header, layout []gradient.Tensor) ([]Vector, error) {
	rest := h.Tensors
	take := func(prefix string) (taken []safetensors.Entry) {
		for _, p := range layout {
			if len(rest) > 0 && rest[0].Name == prefix+p.Name && rest[0].DType == "F32" && slices.Equal(rest[0].Dims, p.Dims) {
				taken, rest = append(taken, rest[0]), rest[1:]
			}
		}
		return taken
	}
	vectors := []Vector{{Name: "params", Tensors: take("")}}
	for _, slot := range optim.RuleFor(m.Recipe).Slots() {
		if taken := take(SlotName(slot, "")); len(taken) > 0 {
			vectors = append(vectors, Vector{Name: slot, Tensors: taken})
		}
	}
	if m.Recipe.Schedule.Type == job.SchedulePlateau && len(rest) == 1 && isPlateau(rest[0]) {
		vectors, rest = append(vectors, Vector{Name: plateau.Name, Tensors: rest}), nil
	}
	if len(vectors[0].Tensors) != len(layout) || len(rest) > 0 {
		return nil, fmt.Errorf("its tensors are not those of model %s as this program builds it: use the release that wrote it", m.Recipe.Model)
	}
	return vectors, nil
}

// PlateauName is the name of the tensor with the state of a plateau schedule.
const PlateauName = slotPrefix + plateau.Name

func isPlateau(e safetensors.Entry) bool {
	return e.Name == PlateauName && e.DType == "F32" && e.Count == plateau.Len
}

// Slots returns the optimizer's slots among a result of Meta.Vectors.
func Slots(vectors []Vector) []Vector {
	if last := len(vectors) - 1; vectors[last].Name == plateau.Name {
		return vectors[1:last]
	}
	return vectors[1:]
}

// Read reads the file's Vectors on all cores, and checks the state's digest.
func (m Meta) Read(f io.ReaderAt, h *safetensors.Header, vectors []Vector) error {
	const leavesPerTask = 64
	var tasks []func() error
	hashed := make([]digest.Hashed, len(vectors))
	for i, v := range vectors {
		leaves := make([]digest.Leaf, digest.Leaves(v.Len()))
		hashed[i] = digest.Hashed{Name: v.Name, Len: v.Len(), Leaves: leaves}
		for first := 0; first < len(leaves); first += leavesPerTask {
			tasks = append(tasks, func() error { return v.readLeaves(f, h.Start, leaves[:min(first+leavesPerTask, len(leaves))], first) })
		}
	}
	if err := threads.For(context.Background(), len(tasks), len(tasks), func(i int) error { return tasks[i]() }); err != nil {
		return err
	}
	switch got := digest.OfLeaves(optim.DigestTag, hashed...); {
	case got == m.Digest:
		return nil
	case !h.Own:
		return errRewritten
	default:
		return changedError{got, m.Digest}
	}
}

// readLeaves reads and hashes leaves[first:]. The file's tensors begin at byte start.
func (v Vector) readLeaves(f io.ReaderAt, start int64, leaves []digest.Leaf, first int) error {
	n, leaf := v.Len(), []float32(nil)
	in := io.NewSectionReader(f, start+v.Tensors[0].Low+4*digest.LeafFloats*int64(first), 4*int64(n))
	for i := first; i < len(leaves); i++ {
		if v.Values != nil {
			leaf = digest.LeafAt(v.Values, i)
		} else {
			leaf = floats.Grown(leaf, min(digest.LeafFloats, n-i*digest.LeafFloats))
		}
		if _, err := io.ReadFull(in, floats.Bytes(leaf)); err != nil {
			return err
		}
		leaves[i] = digest.LeafOf(leaf)
	}
	return nil
}
