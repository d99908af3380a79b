// Package modelfile reads a trained network from one file, with all that its predictions need.
// It has few dependencies, because package infer links it into users' programs.
package modelfile

import (
	"errors"
	"fmt"
	"io"
	"slices"

	"convoy/digest"
	"convoy/internal/data/preprocess"
	"convoy/internal/formats/safetensors"
	"convoy/internal/job/card"
	"convoy/internal/modelfile/onnx"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
	"convoy/internal/system/host"
	"convoy/job"
	"convoy/models"
	"convoy/nn"
)

// Model is a trained network.
type Model struct {
	Recipe job.Recipe
	Step   int        // of its job
	Digest digest.Sum // of the job's state at that step
	Net    *nn.Net
	Params []float32  // as Net wants them; their average if the job keeps one
	Card   *card.Card // nil for a checkpoint of an earlier release
}

// Read reads a checkpoint or a safetensors export of size bytes, and checks all of it.
func Read(f io.ReaderAt, size int64) (*Model, error) {
	if h, err := safetensors.ReadHeader(f, size); err == nil && statefile.Exported(h.Meta) {
		return exported(readTensors(f, size, h))
	} else if IsONNX(f, size) {
		return nil, errors.New("it is an ONNX file: convert it with `coordinator model export FILE -o model.safetensors`")
	}
	return readCheckpoint(f, size)
}

// ReadAny is Read for ONNX exports too. Their reader would make every user's program larger.
func ReadAny(f io.ReaderAt, size int64) (*Model, error) {
	if IsONNX(f, size) {
		return exported(readONNX(f, size))
	}
	return Read(f, size)
}

// IsONNX reports whether a file is an ONNX model of any program.
func IsONNX(f io.ReaderAt, size int64) bool {
	head := make([]byte, onnx.HeadBytes)
	if readAt(f, 0, head) != nil || !onnx.Is(head) {
		return false
	}
	_, err := safetensors.ReadHeader(f, size) // its length can begin like an ONNX file
	return err != nil
}

func readONNX(f io.ReaderAt, size int64) (*Export, error) {
	if err := host.Afford("the network", 2*size, ""); err != nil {
		return nil, err
	}
	file := make([]byte, size)
	if err := readAt(f, 0, file); err != nil {
		return nil, err
	}
	return ReadONNX(file)
}

func readTensors(f io.ReaderAt, size int64, h *safetensors.Header) (*Export, error) {
	if err := host.Afford("the network", size, ""); err != nil {
		return nil, err
	}
	return ReadTensors(h.Meta, size, func(name string, values []float32) (bool, error) {
		i := slices.IndexFunc(h.Tensors, func(t safetensors.Entry) bool { return t.Name == name && t.DType == "F32" && t.Count == len(values) })
		if i < 0 {
			return false, nil
		}
		return true, readAt(f, h.Start+h.Tensors[i].Low, floats.Bytes(values))
	})
}

func exported(m *Export, err error) (*Model, error) {
	if err != nil {
		return nil, err
	}
	net, params, err := m.Trained()
	if err != nil {
		return nil, err
	}
	return &Model{Recipe: m.Recipe, Step: m.Step, Digest: m.Digest, Net: net, Params: params, Card: m.Card}, nil
}

// readAt fills b. A reader may return io.EOF with the last bytes.
func readAt(f io.ReaderAt, at int64, b []byte) error {
	if n, err := f.ReadAt(b, at); n < len(b) {
		return err
	}
	return nil
}

// CardOfRecipe returns the card that a recipe implies. Its classes have no names.
func CardOfRecipe(r job.Recipe, step int) (*card.Card, error) {
	in, err := models.InputOf(r)
	if err != nil {
		return nil, err
	}
	mean, std, err := preprocess.Moments(in, r.Data.Channels, func() (_, _ []float64, _ error) {
		return nil, nil, fmt.Errorf("it needs the mean and deviation of data set %s, which an earlier release did not write into it: export it with `coordinator model export`", r.Data.Name)
	})
	if err != nil {
		return nil, err
	}
	return card.New(r, step, in, nil, mean, std), nil
}
