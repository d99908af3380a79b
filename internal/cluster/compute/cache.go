package compute

import (
	"slices"
	"sync"

	"convoy/digest"
	"convoy/models"
)

// DefaultFeatureCacheBytes is the default size limit of a process's feature cache.
const DefaultFeatureCacheBytes = 16 << 30

// A FeatureCache holds the outputs of frozen first layers in memory, for the Computers of one process. It
// never changes a result. A full cache rejects new features and evicts nothing: each epoch reads each
// example once, so eviction could not raise the hit rate. A FeatureCache is safe for concurrent use.
//
// A worker discards its cached features if its parameters have diverged from the ledger. Workers that
// check each other's results must not share a FeatureCache, or they would repeat each other's errors.
type FeatureCache struct {
	maxBytes int64

	// mu guards the FeatureCache's fields below, and the contents of every
	// recipeFeatureCache in it.
	mu sync.Mutex
	// cachesByRecipe holds the cached features of each running job, keyed by
	// the hash of the job's recipe (its configuration).
	cachesByRecipe map[digest.Sum]*recipeFeatureCache
	usedBytes      int64
}

// NewFeatureCache returns an empty cache. It holds at most limit bytes, and no more than the sum of the
// quotas that its Computers pass to Computer.UseFeatureCache.
func NewFeatureCache(maxBytes int64) *FeatureCache {
	return &FeatureCache{maxBytes: maxBytes, cachesByRecipe: map[digest.Sum]*recipeFeatureCache{}}
}

// A recipeFeatureCache is the part of a FeatureCache that holds the features of one recipe (job
// configuration). All Computers that run the recipe share it. The lock of the parent FeatureCache guards the
// counters and the tables' contents. The list of tables never changes.
type recipeFeatureCache struct {
	parent     *FeatureCache
	recipeHash digest.Sum
	// tables holds the job's feature tables. They are sorted by the depth in
	// the network at which their features are taken, shallowest first.
	tables []*featureTable

	refCount int
	// quotaBytes is the memory that the job's cached features may use: the sum
	// of the quotas of the Computers that share them. usedBytes is the memory
	// that these features use.
	quotaBytes, usedBytes int64
}

// A featureTable holds the cached features of one dataset split at one cut (point in the network).
type featureTable struct {
	models.Features
	examplesByVariant map[variantKey]cachedFeaturesAndLabel
}

// A variantKey identifies one variant of an example in a feature table. Variant 0 is the unchanged image.
// Higher numbers are its mirror image in training, or its test-time augmentations in an evaluation.
type variantKey struct{ exampleIndex, augmentationIndex int32 }

// A cachedFeaturesAndLabel holds the features and the label of one variant of an example. Once cached, the
// features are never modified.
type cachedFeaturesAndLabel struct {
	features []float32
	label    int32
}

// acquire returns the cache of a recipe, and creates it if necessary. It increments the cache's reference
// count and adds quotaBytes to its memory quota.
func (c *FeatureCache) acquire(recipeHash digest.Sum, cacheableFeatures []models.Features, quotaBytes int64) *recipeFeatureCache {
	c.mu.Lock()
	defer c.mu.Unlock()
	rc := c.cachesByRecipe[recipeHash]
	if rc == nil {
		rc = &recipeFeatureCache{parent: c, recipeHash: recipeHash}
		for _, f := range cacheableFeatures {
			rc.tables = append(rc.tables, &featureTable{f, map[variantKey]cachedFeaturesAndLabel{}})
		}
		slices.SortStableFunc(rc.tables, func(a, b *featureTable) int { return a.Cut.Operators - b.Cut.Operators })
		c.cachesByRecipe[recipeHash] = rc
	}
	rc.refCount, rc.quotaBytes = rc.refCount+1, rc.quotaBytes+quotaBytes
	return rc
}

// release drops one reference to a job's part of the feature cache, and
// subtracts quotaBytes from its memory quota. It evicts features until the rest
// fit into the reduced quota. The last release removes the recipeFeatureCache from the
// FeatureCache.
func (rc *recipeFeatureCache) release(quotaBytes int64) {
	rc.parent.mu.Lock()
	defer rc.parent.mu.Unlock()
	if rc.refCount, rc.quotaBytes = rc.refCount-1, rc.quotaBytes-quotaBytes; rc.refCount == 0 {
		delete(rc.parent.cachesByRecipe, rc.recipeHash)
	}
	for _, table := range rc.tables {
		for v := range table.examplesByVariant {
			if rc.usedBytes <= rc.quotaBytes {
				return
			}
			delete(table.examplesByVariant, v)
			rc.addUsedBytes(-table.EachBytes())
		}
	}
}

// canHold reports whether the recipe's quota and the cache's total limit allow the recipe's features to
// grow to the given total size.
func (rc *recipeFeatureCache) canHold(bytes int64) bool {
	rc.parent.mu.Lock()
	defer rc.parent.mu.Unlock()
	return bytes <= min(rc.quotaBytes, rc.parent.maxBytes-rc.parent.usedBytes+rc.usedBytes)
}

// isTableComplete reports whether a feature table holds all variants of all its examples.
func (rc *recipeFeatureCache) isTableComplete(table *featureTable) bool {
	rc.parent.mu.Lock()
	defer rc.parent.mu.Unlock()
	return table.usedBytes() == table.Bytes()
}

func (rc *recipeFeatureCache) addUsedBytes(bytes int64) {
	rc.usedBytes, rc.parent.usedBytes = rc.usedBytes+bytes, rc.parent.usedBytes+bytes
}

// clearTables frees the features of each table for which shouldClear returns true.
func (rc *recipeFeatureCache) clearTables(shouldClear func(*featureTable) bool) {
	rc.parent.mu.Lock()
	defer rc.parent.mu.Unlock()
	for _, table := range rc.tables {
		if shouldClear(table) {
			rc.addUsedBytes(-table.usedBytes())
			table.examplesByVariant = map[variantKey]cachedFeaturesAndLabel{}
		}
	}
}

func (ft *featureTable) usedBytes() int64 { return int64(len(ft.examplesByVariant)) * ft.EachBytes() }

// appendVariants appends count consecutive variants of one cached example to found. If any variant is
// missing, it appends nothing and returns false.
func (rc *recipeFeatureCache) appendVariants(found []cachedFeaturesAndLabel, table *featureTable, first variantKey, count int) (_ []cachedFeaturesAndLabel, ok bool) {
	rc.parent.mu.Lock()
	defer rc.parent.mu.Unlock()
	before := len(found)
	for n := range int32(count) {
		e, ok := table.examplesByVariant[variantKey{first.exampleIndex, first.augmentationIndex + n}]
		if !ok {
			return found[:before], false
		}
		found = append(found, e)
	}
	return found, true
}

// putVariant adds a copy of the features of one variant of an example to a
// table of the feature cache. It drops the features if the cache would then
// lack the memory to fill priorityTables completely.
func (rc *recipeFeatureCache) putVariant(table *featureTable, v variantKey, e cachedFeaturesAndLabel, priorityTables []*featureTable) {
	rc.parent.mu.Lock()
	defer rc.parent.mu.Unlock()
	need := table.EachBytes()
	for _, other := range priorityTables {
		need += other.Bytes() - other.usedBytes()
	}
	if _, isCached := table.examplesByVariant[v]; isCached || int(v.augmentationIndex) >= table.Versions {
		return
	}
	if rc.usedBytes+need > rc.quotaBytes || rc.parent.usedBytes+need > rc.parent.maxBytes {
		return
	}
	table.examplesByVariant[v] = cachedFeaturesAndLabel{slices.Clone(e.features), e.label}
	rc.addUsedBytes(table.EachBytes())
}
