// Package shardstore reads the shards of a coordinator's or a run's data sets: from its store, or
// from the place where a set lies (see package place). For such a set the store has the manifest,
// and the file places/DIGEST with the name of the place.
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

	"convoy/cluster/place"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
)

const placesDir = "places"

// ErrPlace is wrapped by the errors of places.
var ErrPlace = errors.New("a place cannot be read")

// A Store is safe for concurrent use.
type Store struct {
	*core.Store
	// Unreadable, if not nil, is told of each error of a place that will not pass by waiting.
	Unreadable func(error)

	dir     string
	allowed *place.Allowed

	lock  sync.Mutex
	names map[digest.Sum]string // of the places, by manifest
	sets  map[digest.Sum]*set   // those of names whose manifests have been read
}

// A set lies at a place, unless that is not allowed.
type set struct {
	shards  map[digest.Sum]bool
	at      *place.Place
	outside error
}

// Open opens the store in dir, and creates missing folders.
func Open(dir string, allowed *place.Allowed) (*Store, error) {
	store, err := core.OpenStore(dir)
	if err != nil {
		return nil, err
	}
	names, err := Places(dir)
	return &Store{Store: store, dir: dir, allowed: allowed, names: names, sets: map[digest.Sum]*set{}}, err
}

// OpenOwn is Open for a folder that the user has named. It may read the places that the folder names.
func OpenOwn(dir string) (*Store, error) {
	names, err := Places(dir)
	if err != nil {
		return nil, err
	}
	allowed, err := place.Allow(slices.Collect(maps.Values(names))...)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", filepath.Join(dir, placesDir), err)
	}
	return Open(dir, allowed)
}

// Places returns the places of the sets of the store in dir, by manifest. dir need not exist.
func Places(dir string) (map[digest.Sum]string, error) {
	names := map[digest.Sum]string{}
	entries, err := os.ReadDir(filepath.Join(dir, placesDir))
	if errors.Is(err, fs.ErrNotExist) {
		return names, nil
	}
	for _, e := range entries {
		if sum, foreign := digest.Parse(e.Name()); foreign == nil {
			name, unread := os.ReadFile(filepath.Join(dir, placesDir, e.Name()))
			names[sum], err = string(name), cmp.Or(err, unread)
		}
	}
	return names, err
}

// SetPlace records where the set of a manifest lies; "" means in the store, or nowhere.
func (s *Store) SetPlace(manifest digest.Sum, name string) error {
	s.lock.Lock()
	defer s.lock.Unlock()
	if s.names[manifest] == name {
		return nil
	}
	path := filepath.Join(s.dir, placesDir, manifest.String())
	if name == "" {
		if err := os.RemoveAll(path); err != nil {
			return err
		}
		delete(s.names, manifest)
	} else {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), platform.WriteFile(path, []byte(name), 0o644)); err != nil {
			return err
		}
		s.names[manifest] = name
	}
	delete(s.sets, manifest)
	return nil
}

// holders returns the sets at places that have a shard.
func (s *Store) holders(sha digest.Sum) (all []*set) {
	s.lock.Lock()
	defer s.lock.Unlock()
	for _, sum := range slices.SortedFunc(maps.Keys(s.names), func(a, b digest.Sum) int { return slices.Compare(a[:], b[:]) }) {
		if s.sets[sum] == nil {
			m, err := s.Manifest(sum)
			if err != nil { // it is being fetched
				continue
			}
			one := &set{shards: map[digest.Sum]bool{}}
			for _, shard := range m.Shards {
				one.shards[shard.Digest()] = true
			}
			one.at, one.outside = s.allowed.Open(s.names[sum])
			s.sets[sum] = one
		}
		if s.sets[sum].shards[sha] {
			all = append(all, s.sets[sum])
		}
	}
	return all
}

// Placed reports whether a shard is read from a place.
func (s *Store) Placed(sha digest.Sum) bool { return len(s.holders(sha)) > 0 && !s.Has(sha) }

// orPlace calls read with the places of a shard until it succeeds, if the store's error says that
// the shard is missing.
func (s *Store) orPlace(own error, sha digest.Sum, read func(*place.Place) error) error {
	if !errors.Is(own, core.ErrMissing) {
		return own
	}
	var first error
	for _, one := range s.holders(sha) {
		err := one.outside
		if err == nil {
			if err = read(one.at); err == nil {
				return nil
			}
		}
		first = cmp.Or(first, err)
	}
	if place.Lasting(first) && s.Unreadable != nil {
		s.Unreadable(first)
	}
	if first == nil {
		return own
	}
	return failure.Mark(first, ErrPlace)
}

// Shard returns a checked shard. The error wraps core.ErrMissing if it is neither here nor of a
// set at a place.
func (s *Store) Shard(ctx context.Context, sha digest.Sum) (b []byte, err error) {
	b, err = s.Get(sha)
	err = s.orPlace(err, sha, func(p *place.Place) (err error) {
		b, err = p.Shard(ctx, sha)
		return err
	})
	return b, err
}

// Part fills b with the bytes of a shard from offset on. It cannot check them.
func (s *Store) Part(ctx context.Context, sha digest.Sum, b []byte, offset int64) error {
	return s.orPlace(s.ReadAt(sha, b, offset), sha, func(p *place.Place) error { return p.ReadAt(ctx, sha, b, offset) })
}

// Image returns the checked image of an example. If the store's copy of it is damaged, the store
// drops the shard.
func (s *Store) Image(ctx context.Context, e place.Example) ([]byte, error) {
	image := make([]byte, e.Size)
	if s.ReadAt(e.Shard, image, int64(e.Offset)) == nil && digest.Of(image) == e.Sum {
		return image, nil
	}
	content, err := s.Get(e.Shard)
	if err == nil {
		copy(image, content[e.Offset:])
	}
	err = s.orPlace(err, e.Shard, func(p *place.Place) (err error) {
		image, err = p.Image(ctx, e)
		return err
	})
	return image, err
}
