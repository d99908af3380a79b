package coordinator

import (
	"context"
	"maps"
	"reflect"
	"slices"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
	"convoy/internal/lists"
)

// Each job stores its dataset with its own splits, so one version of a dataset can have several manifests.
// This file finds them. Clients may then take whichever suits a job, without getting other images or labels.

// fillDatasetVersions sets the field Version of all datasets that the caller may read. A dataset that cannot be
// compared in time gets a version of its own.
func (s *storageService) fillDatasetVersions(ctx context.Context, inventory *storageInventory) {
	ctx, cancel := context.WithTimeout(ctx, datasetVersionDiffTimeout)
	defer cancel()
	readable := s.datasetReadFilter(ctx)
	var sets []*api.SetUsage
	for _, set := range inventory.datasetsByDigest {
		if set.Kind == api.SetKind_SET_KIND_DATA && readable(set.Manifest) {
			sets = append(sets, set.SetUsage)
		}
	}
	oldestOfVersionsByName := map[string][]*api.SetUsage{}
	for _, set := range slices.Backward(apitext.SortSetsByNameThenNewest(sets)) {
		oldest := lists.Find(oldestOfVersionsByName[set.Name], func(old *api.SetUsage) bool {
			return old.Examples == set.Examples && s.isSameVersion(ctx, old.Manifest, set.Manifest)
		})
		if oldest == nil {
			oldest, oldestOfVersionsByName[set.Name] = set, append(oldestOfVersionsByName[set.Name], set)
		}
		set.Version = oldest.Manifest
	}
}

// isSameVersion reports whether two datasets are known to have the same images with the same labels.
func (s *storageService) isSameVersion(ctx context.Context, manifestA, manifestB string) bool {
	pair := [2]string{manifestA, manifestB}
	if same, isKnown := s.sameVersionCache.Load(pair); isKnown {
		return same.(bool)
	}
	a, errA := s.shards.readDatasetContent(ctx, manifestA)
	b, errB := s.shards.readDatasetContent(ctx, manifestB)
	if errA != nil || errB != nil {
		return false
	}
	same := a.matches(b)
	s.sameVersionCache.Store(pair, same)
	return same
}

// datasetContent is what a dataset contains, whatever its splits.
type datasetContent struct {
	manifest core.Manifest
	// labelsByImage has the sorted labels of each image's copies, by the image's digest.
	labelsByImage map[digest.Sum][]int
	countByLabel  map[int]int
}

func (s *shardService) readDatasetContent(ctx context.Context, manifest string) (datasetContent, error) {
	c := datasetContent{labelsByImage: map[digest.Sum][]int{}, countByLabel: map[int]int{}}
	sum, err := digest.Parse(manifest)
	if err == nil {
		c.manifest, err = s.store.Manifest(sum)
	}
	if err != nil {
		return c, err
	}
	for _, shard := range c.manifest.Shards {
		if shard.Split == core.NumbersSplit || shard.Split == core.DrawsSplit {
			continue
		}
		examples, err := s.index.AllExamples(ctx, shard)
		if err != nil {
			return c, err
		}
		for _, e := range examples {
			c.labelsByImage[e.Sum] = append(c.labelsByImage[e.Sum], e.Label)
			slices.Sort(c.labelsByImage[e.Sum])
			c.countByLabel[e.Label]++
		}
	}
	return c, nil
}

// meaningOfLabels returns the tables that say what the labels stand for.
func (c datasetContent) meaningOfLabels() []any {
	m := c.manifest
	numbers := lists.Where(m.Shards, func(s core.Shard) bool { return s.Split == core.NumbersSplit })
	return []any{m.Target, m.ClassNames, m.LabelSets, lists.Map(numbers, core.Shard.Digest)}
}

// fittedImages counts the held-out photos that are stored fitted to a network's input. The same photo has
// other bytes in a dataset that trains on it.
func (c datasetContent) fittedImages() int {
	if c.manifest.Fitted == "" {
		return 0
	}
	return c.manifest.Val + c.manifest.Test
}

func (c datasetContent) matches(other datasetContent) bool {
	unmatched := 0
	for image, labels := range c.labelsByImage {
		if otherLabels, isInBoth := other.labelsByImage[image]; !isInBoth {
			unmatched++
		} else if !slices.Equal(labels, otherLabels) {
			return false
		}
	}
	return unmatched <= c.fittedImages()+other.fittedImages() &&
		maps.Equal(c.countByLabel, other.countByLabel) && reflect.DeepEqual(c.meaningOfLabels(), other.meaningOfLabels())
}
