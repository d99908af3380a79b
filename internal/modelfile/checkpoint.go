package modelfile

import (
	"io"
	"runtime"
	"slices"

	"golang.org/x/sync/errgroup"

	"convoy/digest"
	"convoy/internal/formats/safetensors"
	"convoy/internal/formats/statefile"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
	"convoy/optim"
)

const floatBytes = 4

// A vector is the parameters or a slot of the optimizer, as a checkpoint has them.
type vector struct {
	name    string // in the state's digest
	tensors []safetensors.Entry
	values  []float32 // nil if they are only checked
}

func (v vector) len() int {
	return int(v.tensors[len(v.tensors)-1].High-v.tensors[0].Low) / floatBytes
}

// readCheckpoint keeps the parameters or their average. The state's digest covers the optimizer's
// slots too, so they pass through a small buffer.
func readCheckpoint(f io.ReaderAt, h *safetensors.Header) (*Model, error) {
	meta, err := statefile.MetaOf(h)
	if err != nil {
		return nil, err
	}
	net, err := models.ForRecipe(meta.Recipe)
	if err != nil {
		return nil, err
	}
	vectors, ok := vectorsOf(h.Tensors, net, optim.RuleFor(meta.Recipe).Slots())
	if !ok {
		return nil, statefile.OtherTensors(meta.Recipe)
	}
	kept := []*vector{&vectors[0]}
	if len(vectors) > 1 && meta.Recipe.Optimizer.Average != (job.Average{}) {
		kept = append(kept, &vectors[len(vectors)-1]) // the average is the last slot
	}
	if err := host.Afford("the network", floatBytes*int64(len(kept)*net.NumParams()), ""); err != nil {
		return nil, err
	}
	for _, v := range kept {
		v.values = floats.Make(v.len())
	}
	sum, err := readVectors(f, h.Start, vectors)
	if err == nil {
		err = meta.Check(h, sum)
	}
	if err != nil {
		return nil, err
	}
	if len(kept) > 1 {
		kept[1].replace(vectors[0])
	}
	return &Model{Recipe: meta.Recipe, Step: meta.Step, Digest: meta.Digest, Net: net, Params: vectors[0].values, Card: meta.Card}, nil
}

// vectorsOf divides a file's tensors into the parameters and the slots. It returns false unless they
// are the network's. A slot may lack parameters, and a file all slots: see package checkpoint.
func vectorsOf(tensors []safetensors.Entry, net *nn.Net, slots []string) ([]vector, bool) {
	params := net.Tensors()
	take := func(name func(string) string) []safetensors.Entry {
		n := 0
		for _, p := range params {
			if n < len(tensors) && tensors[n].Name == name(p.Name) && tensors[n].DType == "F32" && slices.Equal(tensors[n].Dims, p.Dims) {
				n++
			}
		}
		taken := tensors[:n]
		tensors = tensors[n:]
		return taken
	}
	vectors := []vector{{name: "params", tensors: take(func(p string) string { return p })}}
	for _, slot := range slots {
		if taken := take(func(p string) string { return statefile.SlotName(slot, p) }); len(taken) > 0 {
			vectors = append(vectors, vector{name: slot, tensors: taken})
		}
	}
	return vectors, len(params) > 0 && len(vectors[0].tensors) == len(params) && len(tensors) == 0
}

// readVectors reads on several cores, and returns the state's digest. The tensors begin at byte start.
func readVectors(f io.ReaderAt, start int64, vectors []vector) (digest.Sum, error) {
	const leavesPerTask = 64
	var tasks errgroup.Group
	tasks.SetLimit(runtime.GOMAXPROCS(0))
	hashed := make([]digest.Hashed, len(vectors))
	for i, v := range vectors {
		leaves := make([]digest.Leaf, digest.Leaves(v.len()))
		hashed[i] = digest.Hashed{Name: v.name, Len: v.len(), Leaves: leaves}
		for first := 0; first < len(leaves); first += leavesPerTask {
			tasks.Go(func() error { return v.readLeaves(f, start, leaves[:min(first+leavesPerTask, len(leaves))], first) })
		}
	}
	if err := tasks.Wait(); err != nil {
		return digest.Sum{}, err
	}
	return digest.OfLeaves(optim.DigestTag, hashed...), nil
}

// readLeaves reads and hashes leaves[first:].
func (v vector) readLeaves(f io.ReaderAt, start int64, leaves []digest.Leaf, first int) error {
	var leaf []float32
	for i := first; i < len(leaves); i++ {
		low := i * digest.LeafFloats
		if v.values != nil {
			leaf = digest.LeafAt(v.values, i)
		} else {
			leaf = floats.Grown(leaf, min(digest.LeafFloats, v.len()-low))
		}
		if err := readAt(f, start+v.tensors[0].Low+floatBytes*int64(low), floats.Bytes(leaf)); err != nil {
			return err
		}
		leaves[i] = digest.LeafOf(leaf)
	}
	return nil
}

// replace copies an average over its parameters. One that has only zeros has not begun.
func (v vector) replace(params vector) {
	if !slices.ContainsFunc(v.values, func(x float32) bool { return x != 0 }) {
		return
	}
	tensors, values := v.tensors, v.values
	for _, p := range params.tensors {
		if len(tensors) > 0 && tensors[0].Name == statefile.SlotName(v.name, p.Name) {
			copy(params.values[p.Low/floatBytes:], values[:p.Count])
			tensors, values = tensors[1:], values[p.Count:]
		}
	}
}
