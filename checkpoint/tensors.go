package checkpoint

import (
	"encoding/binary"
	"fmt"
	"io"

	"gorgonia.org/tensor"

	"convoy/internal/formats/safetensors"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
)

// Tensors reads any safetensors file of F32 and I64 tensors, and its metadata. The tensors'
// backings are []float32 and []int64, row by row. Unlike Load, it does not check a
// checkpoint's digest.
func Tensors(path string) (map[string]*tensor.Dense, map[string]string, error) {
	tensors := map[string]*tensor.Dense{}
	meta, err := statefile.WithFile(path, func(f io.ReaderAt, size int64) (map[string]string, error) {
		h, err := safetensors.ReadHeader(f, size)
		if err != nil {
			return nil, err
		}
		for _, t := range h.Tensors {
			in := io.NewSectionReader(f, h.Start+t.Low, t.High-t.Low)
			if tensors[t.Name], err = dense(in, t); err != nil {
				return nil, fmt.Errorf("%s: %w", t.Name, err)
			}
		}
		return h.Meta, nil
	})
	if err != nil {
		return nil, nil, fmt.Errorf("tensors of %s: %w", path, err)
	}
	return tensors, meta, nil
}

// dense reads one tensor's elements.
func dense(in io.Reader, t safetensors.Entry) (*tensor.Dense, error) {
	if t.Count == 0 {
		return nil, fmt.Errorf("shape %v has no elements: leave the tensor out of the file", t.Dims)
	}
	var backing any
	switch t.DType {
	case "F32":
		v := make([]float32, t.Count)
		if _, err := io.ReadFull(in, floats.Bytes(v)); err != nil {
			return nil, err
		}
		backing = v
	case "I64":
		v := make([]int64, t.Count)
		if err := binary.Read(in, binary.LittleEndian, v); err != nil {
			return nil, err
		}
		backing = v
	default:
		return nil, fmt.Errorf("type %s: F32 and I64 are read, so convert it first", t.DType)
	}
	if len(t.Dims) == 0 { // a scalar; the container wants at least one dimension
		t.Dims = []int{1}
	}
	return tensor.New(tensor.WithShape(t.Dims...), tensor.WithBacking(backing)), nil
}
