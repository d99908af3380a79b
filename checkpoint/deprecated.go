package checkpoint

import (
	"convoy/internal/formats/safetensors"
	"convoy/internal/modelfile/statefile"
	"convoy/optim"
)

// Read reads a checkpoint from which an optimizer will resume.
//
// Deprecated: use Load, whose state has the roles that the network gives its tensors.
func Read(path string, o optim.SGD) (*optim.State, Meta, error) {
	layout, n := tensorsOf(path)
	s := optim.NewState(layout, make([]float32, n), o)
	m, err := Load(path, s)
	if err != nil {
		return nil, Meta{}, err
	}
	return s, m, nil
}

// tensorsOf lists the parameters in a file, none where Load refuses it too.
func tensorsOf(path string) (layout []optim.Tensor, elements int) {
	h, err := statefile.WithFile(path, safetensors.ReadHeader)
	if err != nil {
		return nil, 0
	}
	for _, t := range h.Tensors {
		if !statefile.IsSlot(t.Name) {
			layout = append(layout, optim.Tensor{Name: t.Name, Dims: t.Dims})
			elements += t.Count
		}
	}
	return layout, elements
}
