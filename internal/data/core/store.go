package core

import (
	"fmt"
	"os"
	"path/filepath"
	"time"

	"convoy/digest"
	"convoy/internal/data/store"
	"convoy/internal/system/host"
)

// ErrMissing is wrapped by every error about content that a Store does not
// have, or has removed because it was damaged.
var ErrMissing = store.ErrMissing

// Store is a content-addressed store. It keeps data sets and blobs in a folder.
// Each is a manifest and its shards, in files that are named by their digests.
// Any number of goroutines and processes may use one folder: files appear
// complete, by renaming, and never change.
type Store struct{ dir store.Dir }

// OpenStore opens the store in dir and creates missing folders.
func OpenStore(dir string) (*Store, error) {
	s := &Store{store.Dir(dir)}
	for _, kind := range []string{store.Shards, store.Manifests} {
		if err := os.MkdirAll(s.dir.Folder(kind), 0o777); err != nil {
			return nil, fmt.Errorf("open data store: %w: choose a folder that can be written", err)
		}
	}
	return s, nil
}

// OpenShardCache opens the store in a cache folder. Only its owner can read the store, also if the cache folder is
// open to others, because it has the images of any job.
func OpenShardCache(cacheDir string) (*Store, error) {
	dir := filepath.Join(cacheDir, "shards")
	if err := host.Private(dir); err != nil {
		return nil, err
	}
	return OpenStore(dir)
}

// Put stores a shard, whose SHA-256 must be sha, and returns after it is on
// disk. If an intact copy exists, Put does not write it again.
func (s *Store) Put(sha digest.Sum, b []byte) error {
	if len(b) > MaxShardBytes {
		return fmt.Errorf("put shard %.8s: %d bytes, want at most %d", sha, len(b), MaxShardBytes)
	}
	if _, err := s.Get(sha); err == nil {
		return nil
	}
	if err := s.dir.Put(store.Shards, sha, b); err != nil {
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
	if err := s.dir.Put(store.Manifests, m.Digest(), m.Canonical()); err != nil {
		return fmt.Errorf("put manifest of %q: %w", m.Name, err)
	}
	return nil
}

// PutBlob stores a blob's shards, and then its manifest.
func (s *Store) PutBlob(blob *Blob) error { return s.putAll(blob.Manifest(), blob.Shard) }

// PutSet is PutBlob for a data set. The store's folder can then be the set's Place.
func (s *Store) PutSet(set *Set) error { return s.putAll(set.Manifest, set.Shard) }

func (s *Store) putAll(m Manifest, read func(Shard) ([]byte, error)) error {
	for _, shard := range m.Shards {
		b, err := read(shard)
		if err == nil {
			err = s.Put(shard.Digest(), b)
		}
		if err != nil {
			return err
		}
	}
	return s.PutManifest(m)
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
	blob, err := OpenBlob(m, s.Get)
	if err == nil {
		blob.inStore = true
	}
	return blob, err
}

// Has reports whether a shard exists. Only Get checks whether it is intact.
func (s *Store) Has(sha digest.Sum) bool { return s.dir.Size(store.Shards, sha) >= 0 }

// Lacking returns the shards of m that are missing or have the wrong size, each
// only once.
func (s *Store) Lacking(m Manifest) []Shard {
	var lacking []Shard
	seen := map[string]bool{}
	for _, shard := range m.Shards {
		if s.dir.Size(store.Shards, shard.Digest()) != int64(shard.Bytes) && !seen[shard.SHA256] {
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
	b, err := s.dir.Get(store.Shards, sha, MaxShardBytes)
	if err != nil {
		return nil, fmt.Errorf("get shard %.8s: %w", sha, err)
	}
	return b, nil
}

// Manifest returns the manifest with this digest, checked like a shard in Get.
func (s *Store) Manifest(sum digest.Sum) (Manifest, error) {
	b, err := s.dir.Get(store.Manifests, sum, MaxManifestBytes)
	if err != nil {
		return Manifest{}, fmt.Errorf("get manifest %.8s: %w", sum, err)
	}
	return ParseManifest(b)
}

// ReadAt fills p with the bytes of a shard from offset on. It cannot check them.
func (s *Store) ReadAt(sha digest.Sum, p []byte, offset int64) error {
	return s.dir.ReadAt(sha, p, offset)
}

// Trim limits the size of a cache. It removes the oldest shards until the
// others have at most limit bytes. Shards that are needed later must be fetched
// again.
func (s *Store) Trim(limit int64) error { return s.dir.Trim(limit) }

// Sweep removes temporary files that a crash left. No Put may be running in the
// folder, in this process or another.
func (s *Store) Sweep() error { return s.dir.Sweep() }

// Pin records that a set is stored again after this number of deletions. Only a later deletion
// removes it.
func (s *Store) Pin(manifest digest.Sum, deletions uint64) error {
	return s.dir.Pin(manifest, deletions)
}

// RemoveDeleted removes the sets that were deleted more often than their pins say. Shards stay
// if any other manifest in the store lists them. So deletions may be out of date: a set that
// the caller has not heard of loses nothing. No Pin or PutManifest may be running.
func (s *Store) RemoveDeleted(deletions map[digest.Sum]uint64) error {
	return s.dir.RemoveDeleted(deletions, s.content)
}

// RemoveAbandoned removes the files of abandoned uploads. committed must list all sets that are
// in use. If one of their manifests is missing, it removes nothing. No PutManifest may be running.
func (s *Store) RemoveAbandoned(committed []digest.Sum, now time.Time) error {
	return s.dir.RemoveAbandoned(committed, now, s.content)
}

// content returns the digests of manifests and their shards. Clients upload the manifest of a
// blob as a shard too.
func (s *Store) content(manifests []digest.Sum) (map[digest.Sum]bool, error) {
	all := map[digest.Sum]bool{}
	for _, sum := range manifests {
		m, err := s.Manifest(sum)
		if err != nil {
			return nil, err
		}
		all[sum] = true
		for _, shard := range m.Shards {
			all[shard.Digest()] = true
		}
	}
	return all, nil
}
