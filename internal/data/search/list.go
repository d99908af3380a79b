package search

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"convoy/digest"
	"convoy/internal/data/formats"
	"convoy/internal/data/store"
	"convoy/internal/system/failure"
	"convoy/internal/system/paths"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// folderSizes has the number of image files and containers in each folder.
type folderSizes map[string]int

func (s folderSizes) add(path string) {
	dir, _ := filepath.Split(path)
	s[dir]++
}

// List counts the files, so that later walks fail if some have vanished. A walk by itself would not
// notice a folder that is emptied before it gets there. Call List before the first walk. It returns
// the length of Images, or 0 if it would have to open a container.
func (in *Inputs) List(ctx context.Context) int { return in.list(ctx, func(_, _ string) {}) }

func (in *Inputs) list(ctx context.Context, each func(root, path string)) (images int) {
	listed := folderSizes{}
	walk := in.walk
	walk.Found = func(root, path string) {
		listed.add(path)
		each(root, path)
	}
	for m, err := range walk.Files(ctx, in.paths) {
		images++
		if err == nil && m.Path == "" {
			in.containerBytes[m.Name] = max(in.containerBytes[m.Name], in.versionAt(m.Name).Size)
		}
	}
	in.compareWithList(ctx, listed)
	in.listed = listed
	if len(in.containerBytes) > 0 {
		return 0
	}
	return images
}

// compareWithList sets Err if a complete walk has found fewer files in a folder than List has.
func (in *Inputs) compareWithList(ctx context.Context, walked folderSizes) {
	if ctx.Err() != nil || in.Err() != nil {
		return
	}
	missing, first := 0, ""
	for _, dir := range slices.Sorted(maps.Keys(in.listed)) {
		if n := in.listed[dir] - walked[dir]; n > 0 {
			missing += n
			first = cmp.Or(first, filepath.Clean(dir))
		}
	}
	if missing > 0 {
		in.vanished.Store(new(vanishedError(text.NumberOf(missing, "file") + ", the first in " + platform.Quote(in.shown(first)) + ",")))
	}
}

// Vanished takes the error of reading m.Path. It returns an error if the walk has seen the file, and
// the file or its disk has gone since.
func (m Image) Vanished(reading error) error {
	if seen := m.Version.Stamp != 0; !seen || !formats.Vanished(m.Path, reading) {
		return nil
	}
	return vanishedError(platform.Quote(m.Name))
}

func vanishedError(files string) error {
	return failure.Usagef("%s vanished while the command ran: check that the images' disk is connected, and that they are whole and readable", files)
}

// A Fingerprint is the same for two copies of the images, wherever they lie. It covers the keys and
// sizes of all files, and the start of a sample of them.
type Fingerprint struct {
	Files  int // image files and containers
	Sum    uint64
	Sample [sampleFiles]uint32 // the lowest hashes of the keys, in ascending order: a bottom-k sketch
}

// Covers reports whether f has the same files as other, or those and further ones. In the second case
// it compares only the samples.
func (f Fingerprint) Covers(other Fingerprint) bool {
	if f.Files <= other.Files {
		return f == other
	}
	for _, hash := range other.Sample[:min(other.Files, sampleFiles)] {
		if at, found := slices.BinarySearch(f.Sample[:min(f.Files, sampleFiles)], hash); !found && at < sampleFiles {
			return false
		}
	}
	return true
}

const sampleFiles, sampleBytes = 256, 64 << 10

// Fingerprint is List, and also describes the files. It calls progress for each of them.
func (in *Inputs) Fingerprint(ctx context.Context, progress func()) (f Fingerprint, images int, _ error) {
	type file struct {
		hash uint64
		path string // "" unless it is a file on the disk
	}
	var sample []file // the lowest hashes, because files come in any order
	prefixOf, roots := in.prefixes(), 0
	numberOf := withLastResult(func(string) int { roots++; return roots })
	images = in.list(ctx, func(root, path string) {
		progress()
		v := in.versionAt(path)
		name := in.shown(path)
		hash := digest.Bytes(fmt.Appendln(nil, numberOf(root), strings.TrimPrefix(name, prefixOf(root, name))))
		f.Files++
		f.Sum += digest.Bytes(fmt.Appendln(nil, hash, v.Size, v.Tag))
		at, _ := slices.BinarySearchFunc(sample, hash, func(f file, hash uint64) int { return cmp.Compare(f.hash, hash) })
		sample = slices.Insert(sample, at, file{hash, text.If(v.Stamp != 0, path)})[:min(len(sample)+1, sampleFiles)]
	})
	for i, file := range sample {
		f.Sample[i] = uint32(file.hash >> 32)
		progress()
		f.Sum = digest.Bytes(fmt.Append(startOf(file.path), f.Sum))
	}
	return f, images, cmp.Or(ctx.Err(), in.Err())
}

// versionAt describes a file or an imported set. It returns the zero value if there is none.
func (in *Inputs) versionAt(path string) Version {
	switch info, err := in.walk.System.Stat(path); {
	case err == nil && info.Mode().IsRegular():
		return versionOf(Image{Path: path}, info, 0)
	case err == nil && info.IsDir():
		return in.versionOfSet(path)
	}
	return Version{}
}

// versionOfSet covers the sizes of an imported set's files, and their names, which are digests.
func (in *Inputs) versionOfSet(dir string) (v Version) {
	for _, kind := range []string{store.Manifests, store.Shards, store.Packs, store.Indexes, store.Names} {
		entries, _ := in.walk.System.ReadDir(filepath.Join(dir, kind)) // the walk reports the error
		for _, e := range entries {
			if info, err := in.walk.System.Stat(filepath.Join(dir, kind, e.Name())); err == nil && !paths.IsJunk(e.Name(), e.IsDir()) {
				v.Size += info.Size()
				v.Tag += digest.Bytes([]byte(e.Name()))
			}
		}
	}
	return v
}

// shrunk reports whether a container is still there, but has lost bytes since List.
func (in *Inputs) shrunk(path string) bool {
	listed, isContainer := in.containerBytes[path]
	if !isContainer {
		return false
	}
	v := in.versionAt(path)
	return v != Version{} && v.Size < listed
}

// startOf returns as much of a file's first sampleBytes as can be read.
func startOf(path string) (start []byte) {
	if file, err := os.Open(path); err == nil {
		start, _ = io.ReadAll(io.LimitReader(file, sampleBytes)) // the image's row has the error
		_ = file.Close()                                         // only read
	}
	return start
}
