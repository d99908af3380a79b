package data

import (
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/digest"
	"convoy/internal/system/platform"
)

// ErrMissing is wrapped by every error about content that a Store does not
// have, or has removed because it was damaged.
var ErrMissing = errors.New("not in the store")

// Store is a content-addressed store. It keeps data sets and blobs in a folder.
// Each is a manifest and its shards, in files that are named by their digests.
// Any number of goroutines and processes may use one folder: files appear
// complete, by renaming, and never change.
type Store struct{ dir string }

// OpenStore opens the store in dir and creates missing folders.
func OpenStore(dir string) (*Store, error) {
	s := &Store{dir}
	for _, kind := range []string{shardFiles, manifestFiles} {
		if err := os.MkdirAll(filepath.Join(dir, kind), 0o755); err != nil {
			return nil, fmt.Errorf("open data store: %w: choose a folder that can be written", err)
		}
	}
	return s, nil
}

// These are the folders of a store.
const (
	shardFiles    = "shards"
	manifestFiles = "manifests"
)

func (s *Store) path(kind string, sum digest.Sum) string {
	return filepath.Join(s.dir, kind, sum.String())
}

// Put stores a shard, whose SHA-256 must be sha, and returns after it is on
// disk. If an intact copy exists, Put does not write it again.
func (s *Store) Put(sha digest.Sum, b []byte) error {
	if len(b) > MaxShardBytes {
		return fmt.Errorf("put shard %.8s: %d bytes, want at most %d", sha, len(b), MaxShardBytes)
	}
	if s.Has(sha) {
		if _, err := s.Get(sha); err == nil {
			return nil
		}
	}
	if err := s.put(shardFiles, sha, b); err != nil {
		return fmt.Errorf("put shard %.8s: %w", sha, err)
	}
	return nil
}

// PutManifest stores a manifest under its digest. The store need not have its
// shards.
func (s *Store) PutManifest(m Manifest) error {
	if err := m.Check(); err != nil {
		return err
	}
	if err := s.put(manifestFiles, m.Digest(), m.Canonical()); err != nil {
		return fmt.Errorf("put manifest of %q: %w", m.Name, err)
	}
	return nil
}

// PutBlob stores a blob's shards, and then its manifest.
func (s *Store) PutBlob(blob *Blob) error {
	for _, shard := range blob.Manifest().Shards {
		b, err := blob.Shard(shard)
		if err == nil {
			err = s.Put(shard.Digest(), b)
		}
		if err != nil {
			return err
		}
	}
	return s.PutManifest(blob.Manifest())
}

// Blob opens the blob whose manifest has this digest. If a shard is missing, the
// error wraps ErrMissing.
func (s *Store) Blob(sum digest.Sum) (*Blob, error) {
	m, err := s.Manifest(sum)
	if err != nil {
		return nil, err
	}
	if lacking := s.Lacking(m); len(lacking) > 0 {
		return nil, fmt.Errorf("shard %.8s: %w", lacking[0].SHA256, ErrMissing)
	}
	return OpenBlob(m, s.Get)
}

// Has reports whether a shard exists. Only Get checks whether it is intact.
func (s *Store) Has(sha digest.Sum) bool {
	info, err := os.Stat(s.path(shardFiles, sha))
	return err == nil && info.Mode().IsRegular()
}

// Lacking returns the shards of m that are missing or have the wrong size, each
// only once.
func (s *Store) Lacking(m Manifest) []Shard {
	var lacking []Shard
	seen := map[string]bool{}
	for _, shard := range m.Shards {
		info, err := os.Stat(s.path(shardFiles, shard.Digest()))
		if (err != nil || info.Size() != int64(shard.Bytes)) && !seen[shard.SHA256] {
			seen[shard.SHA256] = true
			lacking = append(lacking, shard)
		}
	}
	return lacking
}

// Get returns a shard's bytes after checking their digest. It removes a file
// that does not match, so that the shard counts as missing and can be put
// again. If the shard was missing or damaged, the error wraps ErrMissing.
func (s *Store) Get(sha digest.Sum) ([]byte, error) {
	b, err := s.get(shardFiles, sha, MaxShardBytes)
	if err != nil {
		return nil, fmt.Errorf("get shard %.8s: %w", sha, err)
	}
	return b, nil
}

// ReadAt fills p with the bytes of a shard from offset on. It cannot check them.
func (s *Store) ReadAt(sha digest.Sum, p []byte, offset int64) error {
	// A file that stayed open could not be removed on Windows, and would keep its
	// space elsewhere.
	f, err := os.Open(s.path(shardFiles, sha))
	if errors.Is(err, fs.ErrNotExist) {
		err = ErrMissing
	} else if err == nil {
		_, err = f.ReadAt(p, offset)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		return fmt.Errorf("read shard %.8s: %w", sha, err)
	}
	return nil
}

// Manifest returns the manifest with this digest, checked like a shard in Get.
func (s *Store) Manifest(sum digest.Sum) (Manifest, error) {
	b, err := s.get(manifestFiles, sum, MaxManifestBytes)
	if err != nil {
		return Manifest{}, fmt.Errorf("get manifest %.8s: %w", sum, err)
	}
	return ParseManifest(b)
}

func (s *Store) get(kind string, sum digest.Sum, limit int64) ([]byte, error) {
	path := s.path(kind, sum)
	info, err := os.Stat(path)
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

// put writes b to a temporary file, syncs it, renames it and syncs the folder.
// After a crash the file is complete or absent.
func (s *Store) put(kind string, sum digest.Sum, b []byte) error {
	if got := digest.Of(b); got != sum {
		return fmt.Errorf("content has digest %.8s: it was damaged on the way, send it again", got)
	}
	path := s.path(kind, sum)
	if err := platform.WriteFile(path, b, 0o644); err != nil {
		return err
	}
	return platform.SyncFolder(filepath.Dir(path))
}

// Trim limits the size of a cache. It removes the oldest shards until the
// others have at most limit bytes. Shards that are needed later must be fetched
// again.
func (s *Store) Trim(limit int64) error {
	shards, err := s.list(shardFiles)
	if err != nil {
		return fmt.Errorf("trim data store: %w", err)
	}
	files := slices.SortedFunc(maps.Values(shards), func(a, b fs.FileInfo) int { return a.ModTime().Compare(b.ModTime()) })
	total := int64(0)
	for _, f := range files {
		total += f.Size()
	}
	for _, f := range files {
		if total <= limit {
			return nil
		}
		if err := robustio.RemoveAll(filepath.Join(s.dir, shardFiles, f.Name())); err != nil {
			return fmt.Errorf("trim data store: %w", err)
		}
		total -= f.Size()
	}
	return nil
}

// Sweep removes temporary files that a crash left. No Put may be running in the
// folder, in this process or another.
func (s *Store) Sweep() error {
	for _, kind := range []string{shardFiles, manifestFiles, nameFiles} {
		entries, err := os.ReadDir(filepath.Join(s.dir, kind))
		if err != nil && (kind != nameFiles || !errors.Is(err, fs.ErrNotExist)) {
			return fmt.Errorf("sweep data store: %w", err)
		}
		for _, e := range entries {
			if strings.HasPrefix(e.Name(), platform.TempPrefix) {
				if err := os.Remove(filepath.Join(s.dir, kind, e.Name())); err != nil {
					return fmt.Errorf("sweep data store: %w", err)
				}
			}
		}
	}
	return nil
}
