// Package statefile reads checkpoints, and explains files that are damaged or not checkpoints.
// Package checkpoint describes the format.
package statefile

import (
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"strconv"
	"strings"

	"convoy/digest"
	"convoy/internal/job/card"
	"convoy/job"

	"convoy/internal/formats/safetensors"
)

// Meta is checkpoint.Meta.
type Meta struct {
	Recipe job.Recipe
	Step   int
	Chain  digest.Sum
	Digest digest.Sum
	Card   *card.Card
}

// MaxNames bounds the bytes of the classes' names in a header, so that the rest fits too. A file
// with more has no names.
const MaxNames = safetensors.MaxHeader / 2

// Encode returns the metadata, without the seal.
func (m Meta) Encode() (map[string]string, error) {
	text := map[string]string{
		"format":             "convoy",
		"arithmetic_version": strconv.Itoa(m.Recipe.ArithmeticVersion),
		"recipe":             string(m.Recipe.Canonical()),
		"recipe_hash":        m.Recipe.Hash().String(),
		"step":               strconv.Itoa(m.Step),
		"chain":              m.Chain.String(),
		"digest":             m.Digest.String(),
	}
	if m.Card == nil {
		return text, nil
	}
	return text, writeCard(text, m.Card)
}

func decodeMeta(text map[string]string) (m Meta, err error) {
	if v := text["arithmetic_version"]; v != strconv.Itoa(job.ArithmeticVersion) {
		return m, fmt.Errorf("written with arithmetic version %q, this program has %d: use the release that wrote it", v, job.ArithmeticVersion)
	}
	if m.Recipe, err = job.ParseRecipe([]byte(text["recipe"])); err != nil {
		return m, err
	}
	if h := m.Recipe.Hash().String(); text["recipe_hash"] != h {
		return m, fmt.Errorf("the recipe's hash is %s, the file says %q", h, text["recipe_hash"])
	}
	if m.Step, err = strconv.Atoi(text["step"]); err != nil || m.Step < 0 || m.Step > m.Recipe.Sequence().Len() {
		return m, fmt.Errorf("step %q of a job of %d steps", text["step"], m.Recipe.Sequence().Len())
	}
	if m.Chain, err = digest.Parse(text["chain"]); err != nil {
		return m, fmt.Errorf("chain: %w", err)
	}
	if m.Digest, err = digest.Parse(text["digest"]); err != nil {
		return m, fmt.Errorf("digest: %w", err)
	}
	return m, nil
}

// SealKey is the metadata whose value is the SHA-256 of the header without it.
// The state's digest does not cover names, step and chain; this does.
const SealKey = "seal"

// Seal returns that SHA-256, whether the seal is in the header or not.
func Seal(h *safetensors.Header) (string, error) {
	bare := *h
	bare.Meta = maps.Clone(h.Meta)
	delete(bare.Meta, SealKey)
	b, err := bare.Encode()
	return digest.Of(b).String(), err
}

// WithFile calls read with a regular file and its size.
func WithFile[T any](path string, read func(f io.ReaderAt, size int64) (T, error)) (v T, err error) {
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

// ReadHeader is safetensors.ReadHeader, but explains what a file is if it is not a checkpoint.
func ReadHeader(f io.ReaderAt, size int64) (*safetensors.Header, error) {
	h, err := safetensors.ReadHeader(f, size)
	if err != nil {
		return nil, unreadable(f, err)
	}
	if h.Meta["format"] != "convoy" {
		return nil, errForeign(h)
	}
	return h, nil
}

// ReadMeta is ReadHeader, and also decodes the metadata and checks its seal.
func ReadMeta(f io.ReaderAt, size int64) (h *safetensors.Header, m Meta, err error) {
	if h, err = ReadHeader(f, size); err != nil {
		return nil, m, err
	}
	if m, err = decodeMeta(h.Meta); err != nil {
		return nil, m, err
	}
	if err := CheckSeal(h); err != nil {
		return nil, m, err
	}
	m.Card, err = card.Read(h.Meta)
	return h, m, err
}

// About is ReadMeta for a path.
func About(path string) (Meta, error) {
	return WithFile(path, func(f io.ReaderAt, size int64) (Meta, error) {
		_, m, err := ReadMeta(f, size)
		return m, err
	})
}

// CheckSeal returns an error if the header has changed since it was written.
func CheckSeal(h *safetensors.Header) error {
	want, err := Seal(h)
	switch {
	case err == nil && h.Meta[SealKey] == want:
		return nil
	case !h.Own:
		return errRewritten
	}
	return Damaged(errors.Join(err, fmt.Errorf("the header's seal is %q, want %s", h.Meta[SealKey], want)))
}

// ErrDamaged is wrapped by errors about a file whose content has changed since it was written.
var ErrDamaged = errors.New("the file is damaged; continue from an older checkpoint")

// Damaged adds a remedy to an error about a damaged file.
func Damaged(err error) error { return fmt.Errorf("%w: %w", err, ErrDamaged) }

// SlotName is the name of a parameter's optimizer slot in the file.
func SlotName(slot, parameter string) string { return slotPrefix + slot + "." + parameter }

const slotPrefix = "optimizer."

// IsSlot reports whether a tensor belongs to the optimizer.
func IsSlot(name string) bool { return strings.HasPrefix(name, slotPrefix) }
