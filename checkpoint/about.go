package checkpoint

import (
	"fmt"
	"io"

	"convoy/internal/formats/safetensors"
	"convoy/internal/modelfile/statefile"
)

// About reads a checkpoint's metadata, which identifies its run and step. It does not
// read the tensors.
func About(path string) (Meta, error) {
	m, err := statefile.About(path)
	if err != nil {
		return Meta{}, fmt.Errorf("checkpoint %s: %w", path, err)
	}
	return Meta(m), nil
}

// Precedes reports whether a checkpoint is of the recipe with this hash, and from no later step than the given
// one. Training is deterministic, so the checkpoint of that step can replace it.
func (m Meta) Precedes(recipeHash string, step uint64) bool {
	return m.Recipe.Hash().String() == recipeHash && uint64(m.Step) <= step
}

// IsCalibrated reports whether a calibration has changed the checkpoint's card.
func (m Meta) IsCalibrated() bool { return m.Card != nil && m.Card.IsCalibrated() }

// Recipe reads the canonical recipe of a checkpoint's run, even if another release wrote the
// file and this one could not train by it. It checks the header's seal, and does not read
// the tensors.
func Recipe(path string) (canonical []byte, err error) {
	return withCheckpoint(path, func(f io.ReaderAt, size int64) ([]byte, error) {
		h, err := statefile.ReadHeader(f, size)
		if err != nil {
			return nil, err
		}
		return []byte(h.Meta["recipe"]), statefile.CheckSeal(h)
	})
}

// IsExport reports whether path is a safetensors file that `coordinator model export` wrote.
func IsExport(path string) bool {
	h, err := statefile.WithFile(path, safetensors.ReadHeader)
	return err == nil && statefile.Exported(h.Meta)
}
