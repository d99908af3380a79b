// Package checkpoint stores a job's states as safetensors files.
//
// Equal states give equal bytes on every machine. A file is complete and durable, or it does
// not exist. Load computes the state's digest again, so it returns the state that was written
// or an error.
//
// The parameters have PyTorch's names, so a checkpoint is also the file of the trained model.
// The optimizer's slots follow, such as "optimizer.velocity.<parameter>". A job with
// stages has none for frozen parameters, and none at the end of a stage. The state of a plateau
// schedule comes last, as "optimizer.plateau". The metadata has
// the recipe, the step, the chain, the digest and the card. The format is Hugging Face's safetensors.
// The order temp file, fsync, rename, fsync of the folder is that of Pillai et al., "All file
// systems are not created equal", 2014.
//
// ReadWeights and WriteWeights exchange plain tensors with other programs.
package checkpoint

import (
	"bufio"
	"context"
	"crypto/sha256"
	"fmt"
	"hash"
	"io"
	"slices"

	"convoy/digest"
	"convoy/gradient"
	"convoy/internal/formats/safetensors"
	"convoy/internal/job/card"
	"convoy/internal/modelfile/statefile"
	"convoy/internal/numeric/floats"
	"convoy/internal/numeric/threads"
	"convoy/internal/system/failpoint"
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
	sum, err := write(path, s, m)
	if err != nil {
		return digest.Sum{}, fmt.Errorf("write checkpoint %s: %w", path, err)
	}
	return sum, nil
}

func write(path string, s *optim.State, m Meta) (digest.Sum, error) {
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
	if err := replace(path, TempSuffix, func(f io.Writer) error { return stream(f, sha, head, s) }); err != nil {
		return digest.Sum{}, err
	}
	return digest.Sum(sha.Sum(nil)), nil
}

func replace(path, suffix string, fill func(io.Writer) error) error {
	return failpoint.Replacement{Suffix: suffix, Mode: 0o666, Before: failpoint.BeforeRename, After: failpoint.AfterRename}.Write(path, fill)
}

// Install writes a copy of a checkpoint to path. fill writes its bytes, whose SHA-256 must be
// sum. Write may write to the same path at the same time.
func Install(path string, sum digest.Sum, fill func(io.Writer) error) error {
	err := replace(path, ".copy"+TempSuffix, func(f io.Writer) error {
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
	add := func(name string, t gradient.Tensor) {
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
	if s.Plateau != nil {
		add(statefile.PlateauName, gradient.Tensor{Dims: []int{len(s.Plateau)}})
	}
	return list
}

// stream writes the file's bytes. A second core hashes them meanwhile, which takes about as long.
func stream(f io.Writer, sha hash.Hash, head []byte, s *optim.State) error {
	const piece = 256 << 10 // bytes
	return threads.For(context.Background(), 2, 2, func(task int) error {
		out := bufio.NewWriterSize([]io.Writer{f, sha}[task], piece)
		if _, err := out.Write(head); err != nil {
			return err
		}
		for _, v := range s.Vectors() {
			if task == 0 {
				failpoint.Pass(failpoint.DuringWrite)
			}
			for b := range slices.Chunk(floats.Bytes(v), piece) {
				if _, err := out.Write(b); err != nil {
					return err
				}
			}
		}
		return out.Flush()
	})
}

// Load reads a checkpoint into a state of the same network and optimizer, and checks all
// of it: tensors, recipe, and the state's digest. After an error, into may have any values.
func Load(path string, into *optim.State) (Meta, error) {
	m, err := withCheckpoint(path, func(f io.ReaderAt, size int64) (statefile.Meta, error) { return load(f, size, into) })
	return Meta(m), err
}

// load does Load's work on a file of size bytes.
func load(f io.ReaderAt, size int64, into *optim.State) (statefile.Meta, error) {
	h, m, err := statefile.ReadMeta(f, size)
	if err != nil {
		return m, err
	}
	if err := into.Reshape(m.Recipe, m.Step); err != nil {
		return m, err
	}
	vectors, err := m.Vectors(h, into.Layout)
	if err != nil {
		return m, err
	}
	fits := func(v statefile.Vector, slot string) bool {
		return slices.EqualFunc(v.Tensors, into.Slotted(), func(e safetensors.Entry, t gradient.Tensor) bool { return e.Name == statefile.SlotName(slot, t.Name) })
	}
	if slots := statefile.Slots(vectors); len(slots) != len(into.Slots) || len(vectors) != len(into.Vectors()) || !slices.EqualFunc(slots, into.Names, fits) {
		return m, fmt.Errorf("%d tensors of optimizer slots, this optimizer has %d: continue with the optimizer that the file was written with",
			len(h.Tensors)-len(into.Layout), len(into.Slots)*len(into.Slotted()))
	}
	for i, values := range into.Vectors() {
		vectors[i].Values = values
	}
	return m, m.Read(f, h, vectors)
}

// ErrDamaged is wrapped by errors about a file whose content has changed since Write.
var ErrDamaged = statefile.ErrDamaged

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

// withCheckpoint is statefile.WithFile with the checkpoint's name in errors.
func withCheckpoint[T any](path string, read func(f io.ReaderAt, size int64) (T, error)) (T, error) {
	v, err := statefile.WithFile(path, read)
	if err != nil {
		return *new(T), fmt.Errorf("checkpoint %s: %w", path, err)
	}
	return v, nil
}
