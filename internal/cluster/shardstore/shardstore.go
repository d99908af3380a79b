// Package shardstore reads the dataset shards of a coordinator or of a local run. A shard comes from the
// local content-addressed store or, for an external dataset, from the dataset's location: a shared folder
// or an S3 prefix (see package place).
//
// For an external dataset, the local store holds only the manifest and the file places/DIGEST, which
// contains the path or address of the location.
//
// Begin with Store.ReadShard. The tests are in other folders:
//
//	go test ./internal/cluster -run TestShardIndex
//	go test ./test/stories -run 'Place|TestChangedAndMovedSet|TestFaultsOfS3'
package shardstore

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"

	"convoy/digest"
	"convoy/internal/cluster/place"
	"convoy/internal/data/core"
	"convoy/internal/system/bounded"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

// locationRecordsDir is the store's subfolder with one file for each external dataset. The file is named
// after the manifest's digest, and contains the path or S3 address of the dataset.
const locationRecordsDir = "places"

// ErrExternalReadFailed marks the errors from reading a dataset in a shared folder or S3, as opposed to
// errors of the local store.
var ErrExternalReadFailed = errors.New("a place cannot be read")

// A Store is a local shard store that falls back to external dataset locations (shared folders or S3) for
// the shards that it does not hold. It is safe for concurrent use.
type Store struct {
	*core.Store
	// OnPermanentExternalReadError, if not nil, is called for each error from reading a shared folder or S3
	// that a retry would not fix.
	OnPermanentExternalReadError func(error)

	dir       string
	allowlist *place.Allowlist

	mu                          sync.Mutex                      // guards the two maps
	externalLocationsByManifest map[digest.Sum]string           // the path or S3 address of each external dataset
	externalDatasetsByManifest  map[digest.Sum]*externalDataset // caches the external datasets whose manifests have been read
}

// An externalDataset is a dataset whose shards stay in a shared folder or S3. Exactly one of location and
// allowlistErr is set, depending on whether the operator allows this process to read the location.
type externalDataset struct {
	shardDigests map[digest.Sum]bool
	location     *place.DatasetLocation
	allowlistErr error
}

// Open opens the shard store in dir, and creates missing folders. The store reads external datasets only
// from the locations in the allowlist.
func Open(dir string, allowed *place.Allowlist) (*Store, error) {
	store, err := core.OpenStore(dir)
	if err != nil {
		return nil, err
	}
	names, err := ExternalLocations(dir)
	return &Store{Store: store, dir: dir, allowlist: allowed, externalLocationsByManifest: names, externalDatasetsByManifest: map[digest.Sum]*externalDataset{}}, err
}

// OpenAllowingRecordedLocations opens a shard store in a folder that the user chose, and therefore
// trusts. Unlike Open it needs no allowlist: it allows all external dataset locations that are recorded
// in the folder.
func OpenAllowingRecordedLocations(dir string) (*Store, error) {
	names, err := ExternalLocations(dir)
	if err != nil {
		return nil, err
	}
	allowed, err := place.NewAllowlist(slices.Collect(maps.Values(names))...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, locationRecordsDir), err)
	}
	return Open(dir, allowed)
}

// ExternalLocations returns the path or S3 address of each external dataset that is recorded in the store in dir, by
// manifest digest. If dir does not exist, the result is empty.
func ExternalLocations(dir string) (map[digest.Sum]string, error) {
	names := map[digest.Sum]string{}
	entries, err := os.ReadDir(filepath.Join(dir, locationRecordsDir))
	if errors.Is(err, fs.ErrNotExist) {
		return names, nil
	}
	for _, e := range entries {
		if sum, parseErr := digest.Parse(e.Name()); parseErr == nil {
			name, readErr := bounded.ReadFile(filepath.Join(dir, locationRecordsDir, e.Name()), bounded.Small)
			names[sum], err = string(name), cmp.Or(err, readErr)
		}
	}
	return names, err
}

// SetExternalLocation records on disk that the dataset with the given manifest is at location, a shared folder or
// an S3 prefix. An empty location deletes the record, for a dataset that is stored locally or has been
// deleted.
func (s *Store) SetExternalLocation(manifest digest.Sum, location string) error {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.externalLocationsByManifest[manifest] == location {
		return nil
	}
	path := filepath.Join(s.dir, locationRecordsDir, manifest.String())
	if location == "" {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
		delete(s.externalLocationsByManifest, manifest)
	} else {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), platform.WriteFile(path, []byte(location), 0o644)); err != nil {
			return err
		}
		s.externalLocationsByManifest[manifest] = location
	}
	delete(s.externalDatasetsByManifest, manifest)
	return nil
}

// externalDatasetsWithShard returns the datasets in shared folders or S3 whose manifests list the shard,
// ordered by manifest digest. It reads and caches the manifests on first use.
func (s *Store) externalDatasetsWithShard(shardDigest digest.Sum) (all []*externalDataset) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, sum := range slices.SortedFunc(maps.Keys(s.externalLocationsByManifest), func(a, b digest.Sum) int { return slices.Compare(a[:], b[:]) }) {
		if s.externalDatasetsByManifest[sum] == nil {
			m, err := s.Manifest(sum)
			if err != nil { // the manifest has not been downloaded yet; a later call tries again
				continue
			}
			dataset := &externalDataset{shardDigests: map[digest.Sum]bool{}}
			for _, shard := range m.Shards {
				dataset.shardDigests[shard.Digest()] = true
			}
			dataset.location, dataset.allowlistErr = s.allowlist.Open(s.externalLocationsByManifest[sum])
			s.externalDatasetsByManifest[sum] = dataset
		}
		if s.externalDatasetsByManifest[sum].shardDigests[shardDigest] {
			all = append(all, s.externalDatasetsByManifest[sum])
		}
	}
	return all
}

// IsExternalShard reports whether a shard must be read from a shared folder or S3, because an external dataset
// contains the shard and the local store does not.
func (s *Store) IsExternalShard(shardDigest digest.Sum) bool {
	return len(s.externalDatasetsWithShard(shardDigest)) > 0 && !s.Has(shardDigest)
}

// fallBackToExternalLocations handles the error storeErr from reading a shard in the local store. If the
// shard is missing locally, it calls read for each external location that has the shard, until a call
// succeeds. If all calls fail, it returns the first error. In all other cases it returns storeErr.
func (s *Store) fallBackToExternalLocations(storeErr error, shardDigest digest.Sum, read func(*place.DatasetLocation) error) error {
	if !errors.Is(storeErr, core.ErrMissing) {
		return storeErr
	}
	var first error
	for _, dataset := range s.externalDatasetsWithShard(shardDigest) {
		err := dataset.allowlistErr
		if err == nil {
			if err = read(dataset.location); err == nil {
				return nil
			}
		}
		first = cmp.Or(first, err)
	}
	if place.IsPermanentError(first) && s.OnPermanentExternalReadError != nil {
		s.OnPermanentExternalReadError(first)
	}
	if first == nil {
		return storeErr
	}
	return failure.Mark(first, ErrExternalReadFailed)
}

// ReadShard returns the verified content of a shard, from the local store or from an external dataset. The
// error wraps core.ErrMissing if neither has the shard.
func (s *Store) ReadShard(ctx context.Context, shardDigest digest.Sum) (b []byte, err error) {
	b, err = s.Get(shardDigest)
	err = s.fallBackToExternalLocations(err, shardDigest, func(p *place.DatasetLocation) (err error) {
		b, err = p.ReadShard(ctx, shardDigest)
		return err
	})
	return b, err
}

// ReadShardRange fills b with the bytes of a shard, starting at offset. The bytes are not verified, because the
// digest covers only the complete shard.
func (s *Store) ReadShardRange(ctx context.Context, shardDigest digest.Sum, b []byte, offset int64) error {
	return s.fallBackToExternalLocations(s.ReadAt(shardDigest, b, offset), shardDigest, func(p *place.DatasetLocation) error { return p.ReadShardRange(ctx, shardDigest, b, offset) })
}

// ReadImage returns one example's verified image, from the local store or from an external dataset. If the
// local copy of the image is corrupt, the store deletes the whole shard.
func (s *Store) ReadImage(ctx context.Context, e place.ImageRef) ([]byte, error) {
	image := make([]byte, e.Size)
	if s.ReadAt(e.ShardDigest, image, int64(e.Offset)) == nil && digest.Of(image) == e.ImageDigest {
		return image, nil
	}
	content, err := s.Get(e.ShardDigest)
	if err == nil {
		copy(image, content[e.Offset:])
	}
	err = s.fallBackToExternalLocations(err, e.ShardDigest, func(p *place.DatasetLocation) (err error) {
		image, err = p.ReadImage(ctx, e)
		return err
	})
	return image, err
}
