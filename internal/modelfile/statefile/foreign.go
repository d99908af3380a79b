package statefile

import (
	"bytes"
	"errors"
	"fmt"
	"io"

	"convoy/digest"
	"convoy/internal/formats/safetensors"
)

// want says what users can name instead of a file that is not a checkpoint.
const want = "name the folder of a run, or a .safetensors file that convoy wrote"

// beginnings are the first bytes of files that users mistake for checkpoints.
var beginnings = []struct{ name, magic string }{
	{"an image", "\x89PNG"},
	{"an image", "\xff\xd8\xff"},
	{"an image", "GIF8"},
	{"an image", "BM"},
	{"an image", "II*\x00"},
	{"an image", "MM\x00*"},
	{"an image or a sound", "RIFF"},
	{"a ZIP archive, as PyTorch, Keras and NumPy save models and arrays", "PK\x03\x04"},
	{"a pickle, as PyTorch and scikit-learn save models", "\x80\x02"},
	{"a pickle, as PyTorch and scikit-learn save models", "\x80\x03"},
	{"a pickle, as PyTorch and scikit-learn save models", "\x80\x04"},
	{"a pickle, as PyTorch and scikit-learn save models", "\x80\x05"},
	{"an HDF5 file, as Keras saves models", "\x89HDF"},
	{"a NumPy array", "\x93NUMPY"},
	{"a GGUF model", "GGUF"},
	{"an ONNX model", "\x08\x03\x12"},
	{"an ONNX model", "\x08\x04\x12"},
	{"an ONNX model", "\x08\x05\x12"},
	{"an ONNX model", "\x08\x06\x12"},
	{"an ONNX model", "\x08\x07\x12"},
	{"an ONNX model", "\x08\x08\x12"},
	{"an ONNX model", "\x08\x09\x12"},
	{"an ONNX model", "\x08\x0a\x12"},
	{"a compressed file", "\x1f\x8b"},
	{"a pointer of Git LFS, not the file itself: fetch it with `git lfs pull`", "version https://git-lfs"},
}

// Recognise returns what kind of file has these first bytes, such as "an image", or "".
func Recognise(head []byte) string {
	for _, b := range beginnings {
		if bytes.HasPrefix(head, []byte(b.magic)) {
			return b.name
		}
	}
	return ""
}

// ours begins each header that convoy wrote.
const ours = `{"` + safetensors.MetadataKey + `":{"arithmetic_version":`

// unreadable explains why a header cannot be read. It calls a file damaged only if convoy
// seems to have written it.
func unreadable(f io.ReaderAt, err error) error {
	head := make([]byte, 4096)
	n, failed := f.ReadAt(head, 0)
	if failed != nil && !errors.Is(failed, io.EOF) {
		return errors.Join(err, failed)
	}
	head = head[:n]
	if text := head[min(n, safetensors.LengthSize):]; len(text) > 0 && bytes.HasPrefix(text, []byte(ours)[:min(len(text), len(ours))]) {
		return Damaged(err)
	}
	if name := Recognise(head); name != "" {
		return fmt.Errorf("not a safetensors file but %s: %s", name, want)
	}
	if n > safetensors.LengthSize && bytes.HasPrefix(bytes.TrimSpace(head[safetensors.LengthSize:]), []byte("{")) {
		return fmt.Errorf("a safetensors file of another program, or a part of one (%w): %s", err, want)
	}
	return Damaged(err)
}

// errRewritten is about a checkpoint that another program has read and saved.
var errRewritten = errors.New("another program changed this checkpoint and saved it again: " + want + asWeights)

// asWeights is the other remedy for a file that has weights.
const asWeights = "; `coordinator train --weights FILE` starts from its weights"

// changedError reports a checkpoint whose header is intact but whose values have changed. Damage
// and an edit look the same.
type changedError struct{ got, want digest.Sum }

func (e changedError) Unwrap() error { return ErrDamaged }

func (e changedError) Error() string {
	return fmt.Sprintf("the state's digest is %s, the file says %s: another program changed it, or the file is damaged; continue from an older checkpoint%s", e.got, e.want, asWeights)
}

// Exported reports whether `coordinator model export` wrote the file with this metadata.
func Exported(meta map[string]string) bool {
	return meta["format"] != "convoy" && meta["recipe"] != "" && meta["digest"] != ""
}

// errForeign describes a safetensors file of another program. Such a file does not say which
// network its tensors belong to, or what it was trained on.
func errForeign(h *safetensors.Header) error {
	if Exported(h.Meta) {
		return errors.New("not a checkpoint but a file that `model export` wrote for other programs: name the run that it came from" + asWeights)
	}
	const named = 3
	about := "without tensors"
	for i, t := range h.Tensors[:min(named, len(h.Tensors))] {
		about += ","
		if i == 0 {
			about = "with the tensors"
		}
		about += fmt.Sprintf(" %.60q of %s %v", t.Name, t.DType, t.Dims)
	}
	if more := len(h.Tensors) - named; more > 0 {
		about += fmt.Sprintf(" and %d more", more)
	}
	return fmt.Errorf("not a checkpoint of convoy but a safetensors file of another program %s, which does not say what network they belong to: %s", about, want+asWeights)
}
