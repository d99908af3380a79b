// Package checkpoint stores a job's states as safetensors files.
//
// Equal states give equal bytes on every machine. A file is complete and durable, or it does
// not exist. Load computes the state's digest again, so it returns the state that was written
// or an error.
//
// The parameters have PyTorch's names, so a checkpoint is also the file of the trained model.
// The optimizer's slots follow, such as "optimizer.velocity.<parameter>". A job with
// stages has none for frozen parameters, and none at the end of a stage. The metadata has
// the recipe, the step, the chain, the digest and the card. The format is Hugging Face's safetensors.
// The order temp file, fsync, rename, fsync of the folder is that of Pillai et al., "All file
// systems are not created equal", 2014.
//
// ReadWeights and WriteWeights exchange plain tensors with other programs.
package checkpoint

import (
	"bufio"
	"crypto/sha256"
	"errors"
	"fmt"
	"hash"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"slices"

	"convoy/digest"
	"convoy/internal/cluster/failpoint"
	"convoy/internal/formats/card"
	"convoy/internal/formats/safetensors"
	"convoy/internal/formats/statefile"
	"convoy/internal/numeric/floats"
	"convoy/job"
	"convoy/optim"
)

// Meta says which state of which run a checkpoint holds.
type Meta struct {
	Recipe job.Recipe
	Step   int        // t of state t
	Chain  digest.Sum // c(t)
	Digest digest.Sum // the digest of state t
	// Card names the classes and says how images are prepared. It is nil for the jobs of earlier
	// releases.
	Card *card.Card
}

// TempSuffix ends the names of unfinished files. After a crash they may be deleted. Write
// overwrites them.
const TempSuffix = ".tmp"

// Write writes a state to path and returns the file's SHA-256. It replaces an existing file
// atomically when the new one is durable. After an error the old file remains. The folder
// must exist, and only one caller may write to a path at a time. m.Digest must be the
// state's digest.
func Write(path string, s *optim.State, m Meta) (digest.Sum, error) {
	sum, err := write(osDisk{}, path, s, m)
	if err != nil {
		return digest.Sum{}, fmt.Errorf("write checkpoint %s: %w", path, err)
	}
	return sum, nil
}

// disk is the part of a file system that Write needs. Tests use one that fails.
type disk interface {
	Create(path string) (file, error)
	Rename(from, to string) error
	Remove(path string) error
	SyncDir(path string) error
}

type file interface {
	io.WriteCloser
	Sync() error
}

type osDisk struct{}

func (osDisk) Create(path string) (file, error) {
	if err := failpoint.Disk(failpoint.Create, path); err != nil {
		return nil, err
	}
	f, err := os.Create(path)
	if err != nil {
		return nil, err
	}
	return failpoint.File{File: f}, nil
}

func (osDisk) Rename(from, to string) error { return failpoint.Replace(from, to) }
func (osDisk) Remove(path string) error     { return os.Remove(path) }
func (osDisk) SyncDir(path string) error    { return failpoint.SyncFolder(path) }

func write(d disk, path string, s *optim.State, m Meta) (digest.Sum, error) {
	h, err := layout(s, m)
	if err != nil {
		return digest.Sum{}, err
	}
	if h.Meta[statefile.SealKey], err = statefile.Seal(h); err != nil {
		return digest.Sum{}, err
	}
	head, err := h.Encode()
	if err != nil {
		return digest.Sum{}, err
	}
	failpoint.Pass(failpoint.BeforeWrite)
	sha := sha256.New()
	if err := replace(d, path, path+TempSuffix, func(f io.Writer) error { return stream(f, sha, head, s) }); err != nil {
		return digest.Sum{}, err
	}
	return digest.Sum(sha.Sum(nil)), nil
}

// replace replaces path atomically by what fill writes, when that is durable. After an error
// the old file remains.
func replace(d disk, path, temp string, fill func(io.Writer) error) error {
	f, err := d.Create(temp)
	if err != nil {
		return err
	}
	if err = fill(f); err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		failpoint.Pass(failpoint.BeforeRename)
		err = d.Rename(temp, path)
	}
	if err != nil {
		if gone := d.Remove(temp); gone != nil && !errors.Is(gone, fs.ErrNotExist) {
			err = errors.Join(err, gone)
		}
		return err
	}
	failpoint.Pass(failpoint.AfterRename)
	return d.SyncDir(filepath.Dir(path))
}

// Install writes a copy of a checkpoint to path. fill writes its bytes, whose SHA-256 must be
// sum. Write may write to the same path at the same time.
func Install(path string, sum digest.Sum, fill func(io.Writer) error) error {
	err := replace(osDisk{}, path, path+".copy"+TempSuffix, func(f io.Writer) error {
		sha := sha256.New()
		if err := fill(io.MultiWriter(f, sha)); err != nil {
			return err
		}
		if got := digest.Sum(sha.Sum(nil)); got != sum {
			return fmt.Errorf("the received file has SHA-256 %s, want %s", got, sum)
		}
		return nil
	})
	if err != nil {
		return fmt.Errorf("install checkpoint %s: %w", path, err)
	}
	return nil
}

// layout returns the header of a state's file.
func layout(s *optim.State, m Meta) (*safetensors.Header, error) {
	if got := s.Digest(); got != m.Digest {
		return nil, fmt.Errorf("the state of step %d has digest %s, not %s as recorded", m.Step, got, m.Digest)
	}
	if err := optim.Check(m.Recipe.Optimizer); err != nil {
		return nil, err
	}
	slots := optim.RuleFor(m.Recipe).Slots()
	if m.Recipe.BetweenStages(m.Step) {
		slots = nil
	}
	if len(slots) != len(s.Slots) {
		return nil, fmt.Errorf("a state with %d optimizer slots, the recipe's optimizer has %d", len(s.Slots), len(slots))
	}
	n := 0
	for _, t := range s.Layout {
		if t.Name == safetensors.MetadataKey || statefile.IsSlot(t.Name) || t.Len() < 1 || len(t.Dims) > safetensors.MaxDims {
			return nil, fmt.Errorf("a file cannot hold a parameter %q of shape %v", t.Name, t.Dims)
		}
		n += t.Len()
	}
	if n != len(s.Params) {
		return nil, fmt.Errorf("a layout of %d elements for %d parameters", n, len(s.Params))
	}
	text, err := statefile.Meta(m).Encode()
	return &safetensors.Header{Meta: text, Tensors: entries(s, slots)}, err
}

// entries lists the tensors of a file: the parameters in canonical order, then each
// slot's.
func entries(s *optim.State, slots []string) (list []safetensors.Entry) {
	end := int64(0)
	add := func(name string, t optim.Tensor) {
		high := end + 4*int64(t.Len())
		list = append(list, safetensors.Entry{Name: name, DType: "F32", Dims: append([]int{}, t.Dims...), Low: end, High: high, Count: t.Len()})
		end = high
	}
	for _, t := range s.Layout {
		add(t.Name, t)
	}
	for _, slot := range slots {
		for _, t := range s.Slotted() {
			add(statefile.SlotName(slot, t.Name), t)
		}
	}
	return list
}

// stream writes the file's bytes, and hashes each piece while it is in the cache.
func stream(f io.Writer, sha hash.Hash, head []byte, s *optim.State) error {
	const piece = 256 << 10 // bytes
	out := bufio.NewWriterSize(io.MultiWriter(f, sha), piece)
	if _, err := out.Write(head); err != nil {
		return err
	}
	for _, v := range append([][]float32{s.Params}, s.Slots...) {
		failpoint.Pass(failpoint.DuringWrite)
		for b := range slices.Chunk(floats.Bytes(v), piece) {
			if _, err := out.Write(b); err != nil {
				return err
			}
		}
	}
	return out.Flush()
}

// Load reads a checkpoint into a state of the same network and optimizer, and checks all
// of it: tensors, recipe, and the state's digest. After an error, into may have any values.
func Load(path string, into *optim.State) (m Meta, err error) {
	return withCheckpoint(path, func(f io.ReaderAt, size int64) (Meta, error) { return load(f, size, into) })
}

// load does Load's work on a file of size bytes.
func load(f io.ReaderAt, size int64, into *optim.State) (m Meta, err error) {
	h, err := statefile.ReadHeader(f, size)
	if err != nil {
		return m, err
	}
	if m, err = sealedMeta(h); err != nil {
		return m, err
	}
	if err := into.Reshape(m.Recipe, m.Step); err != nil {
		return m, err
	}
	if err := fits(h, into, m.Recipe); err != nil {
		return m, err
	}
	in := io.NewSectionReader(f, h.Start, size-h.Start)
	for _, v := range append([][]float32{into.Params}, into.Slots...) {
		if _, err := io.ReadFull(in, floats.Bytes(v)); err != nil {
			return m, err
		}
	}
	return m, statefile.Meta(m).Check(h, into.Digest())
}

// ErrDamaged is wrapped by errors about a file whose content has changed since Write.
var ErrDamaged = statefile.ErrDamaged

// fits compares the file's tensors with those of a state.
func fits(h *safetensors.Header, s *optim.State, r job.Recipe) error {
	want := entries(s, s.Names)
	same := func(a, b safetensors.Entry) bool {
		return a.Name == b.Name && a.DType == b.DType && slices.Equal(a.Dims, b.Dims)
	}
	n := min(len(s.Layout), len(h.Tensors))
	switch slots := h.Tensors[n:]; {
	case !slices.EqualFunc(h.Tensors[:n], want[:len(s.Layout)], same) || len(slots) > 0 && !statefile.IsSlot(slots[0].Name):
		return statefile.OtherTensors(r)
	case !slices.EqualFunc(slots, want[n:], same):
		return fmt.Errorf("%d tensors of optimizer slots, this optimizer has %d: continue with the optimizer that the file was written with", len(slots), len(want)-n)
	}
	return nil
}

// Verify checks that the file at path has the SHA-256 sum.
func Verify(path string, sum digest.Sum) (err error) {
	_, err = withCheckpoint(path, func(f io.ReaderAt, size int64) (int64, error) {
		sha := sha256.New()
		n, err := io.Copy(sha, io.NewSectionReader(f, 0, size))
		if got := digest.Sum(sha.Sum(nil)); err == nil && got != sum {
			err = statefile.Damaged(fmt.Errorf("SHA-256 %s, want %s", got, sum))
		}
		return n, err
	})
	return err
}

// withFile calls read with a regular file and its size.
func withFile[T any](path string, read func(f io.ReaderAt, size int64) (T, error)) (v T, err error) {
	f, err := os.Open(path)
	if err != nil {
		return v, err
	}
	defer func() { err = errors.Join(err, f.Close()) }()
	info, err := f.Stat()
	if err != nil {
		return v, err
	}
	if !info.Mode().IsRegular() {
		return v, errors.New("not a file: name a .safetensors file")
	}
	return read(f, info.Size())
}

// withCheckpoint is withFile with the checkpoint's name in errors.
func withCheckpoint[T any](path string, read func(f io.ReaderAt, size int64) (T, error)) (T, error) {
	v, err := withFile(path, read)
	if err != nil {
		return *new(T), fmt.Errorf("checkpoint %s: %w", path, err)
	}
	return v, nil
}
