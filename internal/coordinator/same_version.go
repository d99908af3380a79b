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
	var contents [2]datasetContent
	for i, manifestDigest := range pair {
		m, err := s.shards.storedManifest(manifestDigest)
		if err == nil {
			contents[i], err = s.shards.readDatasetContent(ctx, m)
		}
		if err != nil {
			return false
		}
	}
	same := contents[0].matches(contents[1])
	s.sameVersionCache.Store(pair, same)
	return same
}

// datasetContent is what a dataset contains, whatever its splits.
type datasetContent struct {
	manifest        core.Manifest
	copiesByExample map[labelledImage]int
}

type labelledImage struct {
	imageHash uint64
	label     int
}

func (s *shardService) storedManifest(manifestDigest string) (core.Manifest, error) {
	sum, err := digest.Parse(manifestDigest)
	if err != nil {
		return core.Manifest{}, err
	}
	return s.store.Manifest(sum)
}

func (s *shardService) readDatasetContent(ctx context.Context, m core.Manifest) (datasetContent, error) {
	c := datasetContent{m, map[labelledImage]int{}}
	for _, shard := range m.Shards {
		if shard.Split == core.NumbersSplit || shard.Split == core.DrawsSplit {
			continue
		}
		examples, err := s.index.AllExamples(ctx, shard)
		if err != nil {
			return c, err
		}
		for _, e := range examples {
			c.copiesByExample[labelledImage{e.ImageHash, e.Label}]++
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

func (c datasetContent) matches(other datasetContent) bool {
	return maps.Equal(c.copiesByExample, other.copiesByExample) && reflect.DeepEqual(c.meaningOfLabels(), other.meaningOfLabels())
}
