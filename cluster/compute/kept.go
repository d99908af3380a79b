package compute

import (
	"slices"
	"sync"

	"convoy/digest"
	"convoy/models"
)

// DefaultFeatureCacheBytes is the default size limit of a process's feature cache.
const DefaultFeatureCacheBytes = 16 << 30

// FeatureCache is the feature cache. It holds the outputs of frozen first layers for the Computers of
// one process, and never changes a result. When it is full it accepts no more and evicts
// nothing: each epoch needs each example once, so eviction could not raise the hit rate.
//
// A worker discards its features if its state has differed from the record. Workers that audit
// each other do not share a Kept.
type FeatureCache struct {
	limit int64

	lock   sync.Mutex
	stores map[digest.Sum]*store // by recipe
	used   int64
}

// NewFeatureCache returns a Kept that takes at most limit bytes, and no more than its Computers offer.
func NewFeatureCache(limit int64) *FeatureCache {
	return &FeatureCache{limit: limit, stores: map[digest.Sum]*store{}}
}

// A store has the features of one recipe. The lock of its Kept guards it.
type store struct {
	kept    *FeatureCache
	recipe  digest.Sum
	shelves []*shelf // by ascending cuts

	users         int
	offered, used int64 // bytes
}

// A shelf has the features of one split at one cut.
type shelf struct {
	models.Features
	examples map[version]example
}

// A version is an example's mirror image or view. Number 0 is the example itself.
type version struct{ index, number int32 }

// An example is one version's features, which never change, and its label.
type example struct {
	values []float32
	label  int32
}

// open returns the store of a recipe for one more user, who offers some memory.
func (k *FeatureCache) open(recipe digest.Sum, all []models.Features, bytes int64) *store {
	k.lock.Lock()
	defer k.lock.Unlock()
	s := k.stores[recipe]
	if s == nil {
		s = &store{kept: k, recipe: recipe}
		for _, f := range all {
			s.shelves = append(s.shelves, &shelf{f, map[version]example{}})
		}
		slices.SortStableFunc(s.shelves, func(a, b *shelf) int { return a.Cut.Operators - b.Cut.Operators })
		k.stores[recipe] = s
	}
	s.users, s.offered = s.users+1, s.offered+bytes
	return s
}

// close ends a use, and gives back the memory that open was offered.
func (s *store) close(bytes int64) {
	s.kept.lock.Lock()
	defer s.kept.lock.Unlock()
	if s.users, s.offered = s.users-1, s.offered-bytes; s.users == 0 {
		delete(s.kept.stores, s.recipe)
	}
	for _, sh := range s.shelves {
		for v := range sh.examples {
			if s.used <= s.offered {
				return
			}
			delete(sh.examples, v)
			s.count(-sh.EachBytes())
		}
	}
}

// holds reports whether the store may grow to so many bytes.
func (s *store) holds(bytes int64) bool {
	s.kept.lock.Lock()
	defer s.kept.lock.Unlock()
	return bytes <= min(s.offered, s.kept.limit-s.kept.used+s.used)
}

// full reports whether a shelf has all its examples.
func (s *store) full(sh *shelf) bool {
	s.kept.lock.Lock()
	defer s.kept.lock.Unlock()
	return sh.bytes() == sh.Bytes()
}

func (s *store) count(bytes int64) { s.used, s.kept.used = s.used+bytes, s.kept.used+bytes }

// empty frees the shelves for which drop returns true.
func (s *store) empty(drop func(*shelf) bool) {
	s.kept.lock.Lock()
	defer s.kept.lock.Unlock()
	for _, sh := range s.shelves {
		if drop(sh) {
			s.count(-sh.bytes())
			sh.examples = map[version]example{}
		}
	}
}

func (sh *shelf) bytes() int64 { return int64(len(sh.examples)) * sh.EachBytes() }

// find appends count versions of an example to found, if the shelf has all of them.
func (s *store) find(found []example, sh *shelf, first version, count int) (_ []example, ok bool) {
	s.kept.lock.Lock()
	defer s.kept.lock.Unlock()
	before := len(found)
	for n := range int32(count) {
		e, ok := sh.examples[version{first.index, first.number + n}]
		if !ok {
			return found[:before], false
		}
		found = append(found, e)
	}
	return found, true
}

// put caches a copy of an example on sh, unless that would take room that the shelves
// in first need.
func (s *store) put(sh *shelf, v version, e example, first []*shelf) {
	s.kept.lock.Lock()
	defer s.kept.lock.Unlock()
	need := sh.EachBytes()
	for _, other := range first {
		need += other.Bytes() - other.bytes()
	}
	if _, has := sh.examples[v]; has || int(v.number) >= sh.Versions || s.used+need > s.offered || s.kept.used+need > s.kept.limit {
		return
	}
	sh.examples[v] = example{slices.Clone(e.values), e.label}
	s.count(sh.EachBytes())
}
