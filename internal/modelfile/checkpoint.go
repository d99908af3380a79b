package modelfile

import (
	"io"
	"slices"

	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
)

const floatBytes = 4

// readCheckpoint keeps the parameters or their average. The state's digest covers the optimizer's
// slots too, so they pass through a small buffer.
func readCheckpoint(f io.ReaderAt, size int64) (*Model, error) {
	h, meta, err := statefile.ReadMeta(f, size)
	if err != nil {
		return nil, err
	}
	net, err := models.ForRecipe(meta.Recipe)
	if err != nil {
		return nil, err
	}
	vectors, err := meta.Vectors(h, net.Layout())
	if err != nil {
		return nil, err
	}
	kept := []*statefile.Vector{&vectors[0]}
	if slots := statefile.Slots(vectors); len(slots) > 0 && meta.Recipe.Optimizer.Average != (job.Average{}) {
		kept = append(kept, &slots[len(slots)-1]) // the average is the last slot
	}
	if err := host.Afford("the network", floatBytes*int64(len(kept)*net.NumParams()), ""); err != nil {
		return nil, err
	}
	for _, v := range kept {
		v.Values = floats.Make(v.Len())
	}
	if err := meta.Read(f, h, vectors); err != nil {
		return nil, err
	}
	if len(kept) > 1 {
		useAverage(vectors[0], *kept[1])
	}
	return &Model{Recipe: meta.Recipe, Step: meta.Step, Digest: meta.Digest, Net: net, Params: vectors[0].Values, Card: meta.Card}, nil
}

// useAverage copies an average over its parameters. One that has only zeros has not begun.
func useAverage(params, average statefile.Vector) {
	if !slices.ContainsFunc(average.Values, func(x float32) bool { return x != 0 }) {
		return
	}
	tensors, values := average.Tensors, average.Values
	for _, p := range params.Tensors {
		if len(tensors) > 0 && tensors[0].Name == statefile.SlotName(average.Name, p.Name) {
			copy(params.Values[p.Low/floatBytes:], values[:p.Count])
			tensors, values = tensors[1:], values[p.Count:]
		}
	}
}
