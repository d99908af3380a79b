package hub

import (
	"slices"
	"strings"

	"convoy/checkpoint"
	"convoy/internal/evaluate/scoring"
	"convoy/internal/job/card"
	"convoy/internal/modelfile"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/zoo"
	"convoy/job"
)

// renamer returns a function that gives a tensor's layer the name that it has in a library.
func renamer(names zoo.Names, library string) func(tensor string) (layer, rest string) {
	renames := names.ToTimm
	if library == Transformers {
		renames = names.ToTransformers
	}
	rename := zoo.NewRenamer(renames)
	return func(tensor string) (string, string) {
		dot := strings.LastIndexByte(tensor, '.')
		return rename(tensor[:dot]), tensor[dot:]
	}
}

// ends returns a library's names of the first and the last layer.
func ends(m *modelfile.Export, names zoo.Names, library string) (first, last string) {
	all, rename := m.TensorNames(), renamer(names, library)
	first, _ = rename(all[0])
	last, _ = rename(all[len(all)-1])
	return first, strings.TrimSuffix(last, modelfile.Unfolded)
}

// tensorsFor returns exactly the tensors that a library's network has.
func tensorsFor(m *modelfile.Export, names zoo.Names, library string) (tensors []checkpoint.Named) {
	rename := renamer(names, library)
	first, _ := ends(m, names, library)
	for _, t := range scoring.StateDict(m) {
		layer, rest := rename(t.Name)
		t.Name = layer + rest
		switch {
		case strings.HasSuffix(layer, modelfile.Unfolded):
			continue
		case t.Name == first+".weight":
			t = forRGB(t, m.Card.Input)
		case rest == ".cls_token": // Transformers warns without the token that only pretraining uses
			n := t.Value.Size()
			tensors = append(tensors, checkpoint.NewNamed(layer+".mask_token", []int{1, n}, make([]float32, n)))
		}
		tensors = append(tensors, t)
	}
	return tensors
}

// forRGB returns the kernels [out][channels][height][width] of a first layer for RGB images. Grey is
// a weighted mean of the colours, so it commutes with the normalisation.
func forRGB(t checkpoint.Named, in card.Input) checkpoint.Named {
	from, shares := []int{0, 1, 2}, [3]float32{1, 1, 1}
	switch {
	case in.Channels == 1:
		from, shares = []int{0, 0, 0}, onnx.Luma
	case in.Order == job.OrderBGR:
		slices.Reverse(from)
	}
	dims := slices.Clone(t.Value.Shape())
	dims[1] = len(from)
	area := dims[2] * dims[3]
	var values []float32
	for kernel := range slices.Chunk(t.Value.Float32s(), in.Channels*area) {
		for colour, channel := range from {
			for _, v := range kernel[channel*area:][:area] {
				values = append(values, shares[colour]*v)
			}
		}
	}
	return checkpoint.NewNamed(t.Name, dims, values)
}
