package checkpoint

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"

	"gorgonia.org/tensor"

	"convoy/internal/formats/safetensors"
	"convoy/internal/lists"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/host"
)

// Weights are the tensors of a file that any program may have written.
type Weights struct {
	Tensors []Named
	// Ordered says that Tensors has the order in which the network defines its layers.
	// PyTorch's files keep it; writers of safetensors sort by name.
	Ordered bool
	Meta    map[string]string
	Unread  []Unread
}

// Unread is a tensor that cannot become an array of float32, such as a complex or a sparse one.
// It matters only if a layer needs it.
type Unread struct {
	Name   string
	Dims   []int // nil if they are unknown
	Before int   // the index in Tensors that it would have
	Why    error // with a remedy
}

// Named is a tensor with its name.
type Named struct {
	Name  string
	Value *tensor.Dense
}

// NewNamed wraps values, row by row, without copying them. A scalar gets the shape [1].
func NewNamed(name string, dims []int, values []float32) Named {
	if len(dims) == 0 {
		dims = []int{1}
	}
	return Named{name, tensor.New(tensor.WithShape(dims...), tensor.WithBacking(values))}
}

// Bounds of a file of weights.
const (
	maxName    = 512     // bytes
	maxWeights = 1 << 30 // elements; VGG-19 has an eighth of it
)

// wantWeights says what users can name instead of a file without weights.
const wantWeights = "name a .safetensors file, or one that torch.save(model.state_dict(), FILE) wrote"

// Network is one of a file's dictionaries of tensors. A safetensors file has one.
type Network struct {
	Weights
	Key   string // the keys that lead to it, with dots between them; "" at the top of the file
	Usual bool   // it is where training scripts save their model: at the top, or under a key such as state_dict
}

// ReadNetworks reads a safetensors file or a file of torch.save, whatever its name is. It returns
// at least one network, and only the first can be the usual one. It runs nothing that the file
// names, and takes memory in proportion to the file's size. It converts all values to float32,
// leaves out empty tensors and the optimizer's state, and lists those that it cannot convert.
func ReadNetworks(path string) ([]Network, error) {
	networks, err := statefile.WithFile(path, readNetworks)
	if err != nil {
		return nil, fmt.Errorf("weights %q: %w", path, err)
	}
	return networks, nil
}

// ReadWeights is ReadNetworks for a file's only network, or its usual one.
func ReadWeights(path string) (w Weights, err error) {
	networks, err := ReadNetworks(path)
	if err != nil {
		return w, err
	}
	if len(networks) == 1 || networks[0].Usual {
		return networks[0].Weights, nil
	}
	keys := lists.Map(networks, func(n Network) string { return n.Key })
	return w, fmt.Errorf("weights %q: it has weights under each of the keys %.40q: ReadNetworks returns them all", path, keys)
}

func readNetworks(f io.ReaderAt, size int64) ([]Network, error) {
	h, notSafetensors := safetensors.ReadHeader(f, size)
	if notSafetensors == nil {
		w, err := weightsOf(h, f)
		return []Network{{Weights: w, Usual: true}}, err
	}
	head, err := readAt(f, 0, min(size, 512))
	switch {
	case err != nil:
		return nil, err
	case size == 0:
		return nil, errors.New("the file is empty: fetch or save it again")
	case bytes.HasPrefix(head, []byte("PK\x03\x04")):
		return readTorchZip(f, size)
	case bytes.Contains(head[:min(size, 32)], []byte(torchMagic)):
		return readTorchLegacy(f, size)
	case bytes.HasPrefix(head[min(size, safetensors.LengthSize):], []byte("{")):
		return nil, fmt.Errorf("an incomplete or damaged safetensors file (%.200q): fetch it again", notSafetensors)
	case bytes.HasPrefix(head[min(size, 257):], []byte("ustar")):
		return nil, errors.New("a tar archive: unpack it; if PyTorch 0.1 wrote it, load it in PyTorch and save it again")
	}
	if name := statefile.Recognise(head); name != "" {
		return nil, fmt.Errorf("the file is %s: %s", name, wantWeights)
	}
	return nil, errors.New("the file's format is unknown: " + wantWeights)
}

// weightsOf reads the tensors of a safetensors file.
func weightsOf(h *safetensors.Header, f io.ReaderAt) (Weights, error) {
	w, total := Weights{Meta: h.Meta}, 0
	var values int64
	for _, t := range h.Tensors {
		if decoders[t.DType] != nil && !statefile.IsSlot(t.Name) {
			values += int64(t.Count)
		}
	}
	if err := afford(4 * values); err != nil {
		return w, err
	}
	var pieces []piece
	for _, t := range h.Tensors {
		if t.Count == 0 || statefile.IsSlot(t.Name) {
			continue
		}
		if len(t.Name) > maxName {
			return w, fmt.Errorf("tensor %.80q has a name of more than %d bytes: rename it", t.Name, maxName)
		}
		if decoders[t.DType] == nil {
			w.Unread = append(w.Unread, Unread{t.Name, t.Dims, len(w.Tensors), otherType(t.DType)})
			continue
		}
		if total += t.Count; total > maxWeights {
			return w, fmt.Errorf("the file has more than %d values: save only the weights of the network", maxWeights)
		}
		values := make([]float32, t.Count)
		for first := 0; first < t.Count; first += pieceValues {
			at := h.Start + t.Low + int64(first)*int64(elementBytes(t.DType))
			pieces = append(pieces, piece{values[first:min(first+pieceValues, t.Count)], t.DType, at})
		}
		w.Tensors = append(w.Tensors, NewNamed(t.Name, t.Dims, values))
	}
	return w, threads.For(context.Background(), len(pieces), len(pieces), func(i int) error { return pieces[i].read(f) })
}

// A piece is some values of a tensor, with their type and place in the file.
type piece struct {
	values []float32
	dtype  string
	at     int64
}

// pieceValues bounds the memory that each core needs to read a piece.
const pieceValues = 1 << 16

func (p piece) read(f io.ReaderAt) error {
	b := floats.Bytes(p.values) // float32 needs no conversion
	if p.dtype != "F32" {
		b = make([]byte, len(p.values)*elementBytes(p.dtype))
	}
	_, err := io.ReadFull(io.NewSectionReader(f, p.at, int64(len(b))), b)
	if p.dtype != "F32" {
		gather(p.values[:0], b, p.dtype, []int{len(p.values)}, []int{1})
	}
	return err
}

// unconvertible is the error of a tensor that is intact, but not for us.
type unconvertible struct{ error }

func otherType(name string) error {
	return unconvertible{fmt.Errorf("it has the type %.80s: convert it to float32", name)}
}

// afford returns an error if this many bytes of weights do not fit into memory.
func afford(bytes int64) error { return host.Afford("reading the weights", bytes, "") }

// readAt reads n bytes. The caller has compared n with the file's size.
func readAt(f io.ReaderAt, at, n int64) ([]byte, error) {
	if err := afford(n); err != nil {
		return nil, err
	}
	b := make([]byte, n)
	_, err := io.ReadFull(io.NewSectionReader(f, at, n), b)
	return b, err
}

// WriteWeights writes a safetensors file. The tensors must be float32 or int64, and must not
// be views.
func WriteWeights(out io.Writer, w Weights) error {
	h, end := safetensors.Header{Meta: w.Meta}, int64(0)
	var contents [][]byte
	for _, t := range w.Tensors {
		dtype := map[tensor.Dtype]string{tensor.Float32: "F32", tensor.Int64: "I64"}[t.Value.Dtype()]
		if dtype == "" || t.Value.IsMaterializable() {
			return fmt.Errorf("tensor %q of %v: want contiguous float32 or int64", t.Name, t.Value.Dtype())
		}
		b := t.Value.Raw
		h.Tensors = append(h.Tensors, safetensors.Entry{Name: t.Name, DType: dtype, Dims: append([]int{}, t.Value.Shape()...), Low: end, High: end + int64(len(b))})
		contents, end = append(contents, b), end+int64(len(b))
	}
	head, err := h.Encode()
	if err != nil {
		return err
	}
	for _, b := range append([][]byte{head}, contents...) {
		if _, err := out.Write(b); err != nil {
			return err
		}
	}
	return nil
}
