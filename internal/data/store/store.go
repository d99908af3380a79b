// Package store keeps files under their digests in a folder. It does not know what shards and
// manifests contain. Any number of goroutines and processes may use one folder: files appear
// complete, by renaming, and never change.
package store

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/digest"
	"convoy/internal/system/platform"
)

// ErrMissing is data.ErrMissing.
var ErrMissing = errors.New("not in the store")

// Dir is the path of a store.
type Dir string

// These are the kinds of files, and their folders.
const (
	Shards    = "shards"
	Manifests = "manifests"
	// An imported set may have Packs and Indexes in place of Shards.
	Packs   = "packs"
	Indexes = "pack-index"
	// Names says which files a set's examples came from. The names are not part of the content, so
	// renaming a file changes no digest. A set's list is named like its manifest.
	Names = "names"
	// pinFiles has an empty file DIGEST-N for a set that was stored again after N deletions.
	pinFiles = "pins"
)

// Folder returns the path of the files of a kind.
func (d Dir) Folder(kind string) string { return filepath.Join(string(d), kind) }

// Path returns the path of a file.
func (d Dir) Path(kind string, sum digest.Sum) string {
	return filepath.Join(string(d), kind, sum.String())
}

// Size returns the size of a file, or −1 if there is none.
func (d Dir) Size(kind string, sum digest.Sum) int64 {
	info, err := os.Stat(d.Path(kind, sum))
	if errors.Is(err, fs.ErrNotExist) && kind == Shards {
		return d.packedSize(sum)
	}
	if err != nil || !info.Mode().IsRegular() {
		return -1
	}
	return info.Size()
}

// Get reads a file of at most limit bytes and checks it. It removes a damaged one.
func (d Dir) Get(kind string, sum digest.Sum, limit int64) ([]byte, error) {
	path := d.Path(kind, sum)
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) && kind == Shards {
		return d.getPacked(sum)
	}
	if errors.Is(err, fs.ErrNotExist) {
		return nil, ErrMissing
	}
	if err != nil {
		return nil, err
	}
	var b []byte
	if info.Size() <= limit { // a larger file is damaged and need not be read
		if b, err = robustio.ReadFile(path); err != nil {
			return nil, err
		}
		if digest.Of(b) == sum {
			return b, nil
		}
	}
	if err := os.Remove(path); err != nil {
		return nil, fmt.Errorf("damaged on disk: %w: remove it", err)
	}
	return nil, fmt.Errorf("%s was damaged on disk and is removed: %w: fetch it again", path, ErrMissing)
}

// Put writes b to a temporary file, syncs it, renames it and syncs the folder.
// After a crash the file is complete or absent.
func (d Dir) Put(kind string, sum digest.Sum, b []byte) error {
	if got := digest.Of(b); got != sum {
		return fmt.Errorf("content has digest %.8s: it was damaged on the way, send it again", got)
	}
	path := d.Path(kind, sum)
	if err := platform.WriteFile(path, b, 0o666); err != nil {
		return err
	}
	return platform.SyncFolder(filepath.Dir(path))
}

// ReadAt is data.Store.ReadAt.
func (d Dir) ReadAt(sha digest.Sum, p []byte, offset int64) error {
	err := readFileAt(d.Path(Shards, sha), p, offset)
	if errors.Is(err, fs.ErrNotExist) {
		var x PackIndex
		if x, err = d.index(sha); err == nil {
			err = d.readPacked(x, p, offset)
		}
	}
	if err != nil {
		return fmt.Errorf("read shard %.8s: %w", sha, err)
	}
	return nil
}

// readFileAt opens the file each time. One that stayed open could not be removed on Windows, and
// would keep its space elsewhere.
func readFileAt(path string, p []byte, offset int64) error {
	f, err := os.Open(path)
	if err != nil {
		return err
	}
	_, err = f.ReadAt(p, offset)
	return errors.Join(err, f.Close())
}
