package checkpoint

import (
	"errors"
	"fmt"
	"io"

	"convoy/internal/formats/card"
)

// About reads which state of which run a checkpoint has. It does not read the tensors.
func About(path string) (m Meta, err error) {
	h, err := withCheckpoint(path, checkpointHeader)
	if err != nil {
		return m, err
	}
	if m, err = sealedMeta(h); err != nil {
		return m, fmt.Errorf("checkpoint %s: %w", path, err)
	}
	return m, nil
}

// Recipe reads the canonical recipe of a checkpoint's run, even if another release wrote the
// file and this one could not train by it. It checks the header's seal, and does not read
// the tensors.
func Recipe(path string) (canonical []byte, err error) {
	return withCheckpoint(path, func(f io.ReaderAt, size int64) ([]byte, error) {
		h, err := checkpointHeader(f, size)
		if err != nil {
			return nil, err
		}
		return []byte(h.Meta["recipe"]), checkSeal(h)
	})
}

// checkpointHeader is readHeader, but explains what a file is if it is not a checkpoint.
func checkpointHeader(f io.ReaderAt, size int64) (*header, error) {
	h, err := readHeader(f, size)
	if err != nil {
		return nil, unreadable(f, err)
	}
	if h.Meta["format"] != "convoy" {
		return nil, errForeign(h)
	}
	return h, nil
}

// sealedMeta decodes a header's metadata and checks its seal.
func sealedMeta(h *header) (Meta, error) {
	m, err := decodeMeta(h.Meta)
	if err != nil {
		return m, err
	}
	if err := checkSeal(h); err != nil {
		return m, err
	}
	m.Card, err = card.Read(h.Meta)
	return m, err
}

func checkSeal(h *header) error {
	want, err := seal(h)
	switch {
	case err == nil && h.Meta[sealKey] == want:
		return nil
	case !h.own:
		return errRewritten
	}
	return damaged(errors.Join(err, fmt.Errorf("the header's seal is %q, want %s", h.Meta[sealKey], want)))
}
