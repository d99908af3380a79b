// Package archive reads ZIP and tar archives as folders, without unpacking them. An archive
// shows the files that unzip or tar would write. Its names never reach a disk, and its links
// never lead out of it.
package archive

import (
	"archive/tar"
	"context"
	"errors"
	"fmt"
	"io"

	"convoy/internal/system/host"
)

// These limits hold for all archives of an Opener together.
const (
	maxEntries    = 10_000_000
	maxBytes      = 1 << 40  // unpacked
	maxEntryBytes = 64 << 30 // of one file, unpacked
	// Beyond freeBytes, archives may unpack to maxRatio times their size.
	maxRatio  = 200
	freeBytes = 256 << 20
)

// entryMemory is about the bytes of memory for an entry, without its name.
const entryMemory = 512

// unpackIt is the remedy for archives that other programs can read.
const unpackIt = "unpack it, and name the folder that comes out"

// A Spool stores the files that an archive cannot give in any order. It is safe for concurrent
// use.
type Spool interface {
	// Room returns an error if size more bytes do not fit.
	Room(size int64) error
	// Keep stores the rest of r.
	Keep(r io.Reader) (*io.SectionReader, error)
}

// Opener opens archives, one at a time.
type Opener struct {
	// Without a Spool, a compressed tar shows only the names of its first files.
	Spool Spool
	// Decode, if not nil, converts a name to UTF-8, or returns it as it is.
	Decode func(name string, inZIP bool) string

	packed, unpacked, memory int64 // bytes
	entries                  int
}

// Open lists the archive in file. The content decides the format, since browsers unpack
// files without renaming them. nested means that file is in another archive.
func (o *Opener) Open(ctx context.Context, file *io.SectionReader, nested bool) (*Archive, error) {
	if !nested {
		o.packed += file.Size()
	}
	b := &builder{Opener: o, ctx: ctx, archive: &Archive{root: newFolder(".", nil)}}
	start := make([]byte, magicBytes)
	n, err := file.ReadAt(start, 0)
	if err != nil && err != io.EOF {
		return nil, err
	}
	switch _, notTar := tar.NewReader(fromStart(file)).Next(); {
	case notTar == nil || notTar == tar.ErrInsecurePath:
		err = b.readPlainTar(file)
	case compressionOf(start[:n]) != nil:
		err = b.readCompressedTar(file)
	default:
		err = b.readZIP(file, start[:n])
	}
	if err != nil {
		return nil, err
	}
	return b.finish(), nil
}

func (o *Opener) decoded(name string, inZIP bool) string {
	if o.Decode == nil {
		return name
	}
	return o.Decode(name, inZIP)
}

func fromStart(file *io.SectionReader) *io.SectionReader {
	return io.NewSectionReader(file, 0, file.Size())
}

// allowed returns how many bytes the archives may unpack to.
func (o *Opener) allowed() int64 {
	return min(maxBytes, max(freeBytes, maxRatio*min(o.packed, maxBytes)))
}

// admit counts an entry, before anything of it is unpacked.
func (o *Opener) admit(name string, size uint64) error {
	if size > maxEntryBytes {
		return refusal{fmt.Errorf("its file %.200q has more than %s: %s", name, host.Bytes(maxEntryBytes), unpackIt)}
	}
	if o.unpacked += int64(size); o.unpacked > o.allowed() {
		return o.tooLarge()
	}
	return o.count(name)
}

// count counts a file or a folder.
func (o *Opener) count(name string) error {
	if o.entries++; o.entries > maxEntries {
		return refusal{fmt.Errorf("has more than %d files and folders: %s", maxEntries, unpackIt)}
	}
	const every = 1 << 20 // bytes
	before := o.memory
	if o.memory += entryMemory + 2*int64(len(name)); o.memory/every == before/every {
		return nil
	}
	return affordList(o.memory)
}

func affordList(bytes int64) error {
	if err := host.Afford("the list of its files", bytes, unpackIt); err != nil {
		return refusal{err}
	}
	return nil
}

func (o *Opener) tooLarge() error {
	return refusal{fmt.Errorf("unpacks to more than %s, and the limits are %d times an archive's size and %s: if you trust it, %s",
		host.Bytes(o.allowed()), maxRatio, host.Bytes(maxBytes), unpackIt)}
}

// refusal is an error that has its remedy, and that damage did not cause.
type refusal struct{ error }

func (r refusal) Unwrap() error { return r.error }

// ErrDamaged is part of the errors for archives that are cut off or changed.
var ErrDamaged = errors.New("fetch the archive again")

// damaged explains an error from reading an archive.
func damaged(err error) error {
	switch {
	case err == nil || errors.As(err, &refusal{}) || errors.Is(err, ErrDamaged):
		return err
	case errors.Is(err, io.ErrUnexpectedEOF) || errors.Is(err, io.EOF):
		return fmt.Errorf("is cut off: %w", ErrDamaged)
	}
	return fmt.Errorf("is damaged (%w): %w", err, ErrDamaged)
}
