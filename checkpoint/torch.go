package checkpoint

import (
	"archive/zip"
	"errors"
	"fmt"
	"io"
	"strings"

	"convoy/internal/formats/pickle"
)

// torch.save writes a pickle in which each tensor is a view of a storage, and the storages'
// bytes beside it. Since PyTorch 1.6 they are files of a ZIP archive. In the legacy format
// they follow five pickles: a magic number, a version, facts about the machine, the value, and
// the keys of the storages.
const (
	torchMagic = "\x6c\xfc\x9c\x46\xf9\x20\x6a\xa8\x50\x19"
	maxPickle  = 1 << 24 // bytes; a tensor takes some 150
)

var (
	errTorch  = errors.New("an incomplete or damaged file of PyTorch: fetch it again")
	errGreedy = errors.New("its tensors need far more memory than the file's size, or more than 4 GiB: save copies of the network's weights, uncompressed")
)

// allowance is the number of bytes that a file may still ask for. Compression, shared storages
// and strides of 0 all let a small file describe large tensors.
type allowance struct{ left, taken uint64 }

func allowanceOf(size int64) allowance {
	return allowance{left: uint64(min(16*size+1<<20, 4*maxWeights))}
}

func (a *allowance) take(bytes uint64) error {
	if bytes > a.left {
		return errGreedy
	}
	a.left, a.taken = a.left-bytes, a.taken+bytes
	return afford(2 * int64(a.taken)) // the storages, and the tensors that are made from them
}

// torchZip is an archive's files by their paths in its one folder.
type torchZip struct {
	files map[string]*zip.File
	left  allowance
}

func readTorchZip(f io.ReaderAt, size int64) ([]Network, error) {
	archive, err := zip.NewReader(f, size)
	if err != nil {
		return nil, errTorch
	}
	z := torchZip{map[string]*zip.File{}, allowanceOf(size)}
	for _, file := range archive.File {
		_, name, _ := strings.Cut(file.Name, "/")
		if z.files[name] != nil && name == "data.pkl" {
			return nil, errors.New("a ZIP archive of several models: " + wantWeights)
		}
		z.files[name] = file
	}
	switch {
	case z.files["data.pkl"] == nil:
		return nil, errors.New("a ZIP archive that torch.save did not write: " + wantWeights)
	case z.files["constants.pkl"] != nil:
		return nil, errors.New("a TorchScript program: load it with the PyTorch that wrote it, and save its state_dict() with torch.save")
	}
	if order, err := z.read("byteorder"); err == nil && string(order) != "little" { // older files do not say it
		return nil, errors.New("a big-endian machine wrote it: load it in PyTorch and save it as safetensors")
	}
	b, err := z.read("data.pkl")
	if err != nil {
		return nil, err
	}
	p, err := pickle.Read(b)
	if err != nil {
		return nil, err
	}
	return torchNetworks(p.Value, size, func(key string) ([]byte, error) { return z.read("data/" + key) })
}

func (z *torchZip) read(name string) ([]byte, error) {
	file := z.files[name]
	if file == nil {
		return nil, errTorch
	}
	if err := z.left.take(file.UncompressedSize64); err != nil {
		return nil, err
	}
	r, err := file.Open()
	if err != nil {
		return nil, errTorch
	}
	b := make([]byte, file.UncompressedSize64)
	if _, err = io.ReadFull(r, b); err == nil && file.CRC32 != 0 { // PyTorch can leave it out
		_, err = io.Copy(io.Discard, r) // compares the checksum
	}
	if errors.Join(err, r.Close()) != nil {
		return nil, errTorch
	}
	return b, nil
}

func readTorchLegacy(f io.ReaderAt, size int64) ([]Network, error) {
	head, err := readAt(f, 0, min(size, maxPickle))
	if err != nil {
		return nil, err
	}
	var pickles [5]pickle.Pickle
	var at int64
	for i := range pickles {
		if pickles[i], err = pickle.Read(head[at:]); err != nil {
			return nil, err
		}
		at += int64(pickles[i].Len)
	}
	keys, is := pickles[4].Value.(*pickle.List)
	if !is {
		return nil, errTorch
	}
	storages := map[string]storage{}
	for _, r := range pickles[3].References {
		if s, is := storageOf(r); is {
			storages[s.key] = s
		}
	}
	places := map[string][2]int64{} // offset and length
	for _, k := range keys.Items {
		key, _ := shortText(k)
		s, found := storages[key]
		count, err := readAt(f, at, 8)
		at += 8
		if err != nil || !found {
			return nil, errTorch
		}
		n, each := little.Uint64(count), int64(s.elementBytes())
		if each == 0 { // the later storages cannot be found
			return nil, fmt.Errorf("it has values in a %.80q: convert them to float32", s.class)
		}
		if n > uint64((size-at)/each) {
			return nil, errTorch
		}
		places[key] = [2]int64{at, int64(n) * each}
		at += int64(n) * each
	}
	return torchNetworks(pickles[3].Value, size, func(key string) ([]byte, error) { return readAt(f, places[key][0], places[key][1]) })
}

// torchNetworks returns the tensors of the state_dicts in a pickle's value. read returns the
// bytes of a storage; size is the file's.
func torchNetworks(value any, size int64, read func(key string) ([]byte, error)) ([]Network, error) {
	dicts, err := stateDicts(value)
	if err != nil {
		return nil, err
	}
	r, networks := tensorReader{read, allowanceOf(size), map[string][]byte{}}, make([]Network, len(dicts))
	for i, d := range dicts {
		networks[i] = Network{Key: strings.Join(d.path, "."), Usual: i == 0 && d.usual}
		if networks[i].Weights, err = r.weights(d.tensors); err != nil {
			return nil, err
		}
	}
	return networks, nil
}

// tensorReader reads the tensors of one file, which may share storages.
type tensorReader struct {
	read     func(key string) ([]byte, error)
	left     allowance
	storages map[string][]byte
}

func (r *tensorReader) weights(tensors []item) (Weights, error) {
	w := Weights{Ordered: true}
	for _, e := range tensors {
		v, err := viewOf(e.value)
		if errors.As(err, new(unconvertible)) {
			if err := r.left.take(container); err != nil {
				return w, err
			}
			w.Unread = append(w.Unread, Unread{e.key, v.dims, len(w.Tensors), err})
			continue
		}
		if err == nil && r.storages[v.key] == nil {
			r.storages[v.key], err = r.read(v.key)
		}
		var values []float32
		if err == nil {
			values, err = v.values(r.storages[v.key], &r.left)
		}
		if err != nil {
			return w, fmt.Errorf("tensor %q: %w", e.key, err)
		}
		if len(values) > 0 {
			w.Tensors = append(w.Tensors, NewNamed(e.key, v.dims, values))
		}
	}
	return w, nil
}
