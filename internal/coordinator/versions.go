package coordinator

import (
	"context"
	"time"

	"convoy/api"
	"convoy/internal/apitext"
	"convoy/internal/data/core"
)

// linkDatasetVersions sets each dataset's Previous field to its previous version: the dataset of the
// same name that was uploaded just before it.
func (v *storageInventory) linkDatasetVersions() {
	var all []*api.SetUsage
	for _, set := range v.datasetsByDigest {
		if set.Kind == api.SetKind_SET_KIND_DATA {
			all = append(all, set.SetUsage)
		}
	}
	all = apitext.SortSetsByNameThenNewest(all)
	for i := 1; i < len(all); i++ {
		if all[i].Name == all[i-1].Name {
			all[i-1].Previous = all[i].Manifest
		}
	}
}

// markFoldCopies marks the datasets that cross-validations have made for their folds. It goes by their names,
// because a copy can outlast the job of its fold.
func (v *storageInventory) markFoldCopies() {
	names := map[string]bool{}
	for _, set := range v.datasetsByDigest {
		for fold := range int(set.Folds) {
			names[core.FoldName(set.Name, fold)] = true
		}
	}
	for _, set := range v.datasetsByDigest {
		set.FoldCopy = names[set.Name]
	}
}

// datasetVersionDiffTimeout limits how long one Usage call spends comparing the versions of datasets. Shards
// that an older release stored must be indexed first, which can be slow. The next call continues that
// indexing.
const datasetVersionDiffTimeout = 3 * time.Second

// fillDatasetVersionDiffs sets, for each dataset, how many images were added and removed since its previous
// version. The caller must be allowed to read both versions, because the counts could reveal whether
// another user's dataset contains an image.
func (s *storageService) fillDatasetVersionDiffs(ctx context.Context, datasets []*api.SetUsage) {
	ctx, cancel := context.WithTimeout(ctx, datasetVersionDiffTimeout)
	defer cancel()
	readable := s.datasetReadFilter(ctx)
	for _, set := range datasets {
		if set.Previous == "" || !readable(set.Manifest) || !readable(set.Previous) {
			continue
		}
		pair := [2]string{set.Previous, set.Manifest}
		if known, has := s.datasetVersionDiffCache.Load(pair); has {
			set.Change = known.(*api.SetChange)
		} else if set.Change = s.shards.diffDatasets(ctx, set.Previous, set.Manifest); set.Change != nil {
			s.datasetVersionDiffCache.Store(pair, set.Change)
		}
	}
}

// diffDatasets counts the images that were added and removed between two datasets. It returns nil unless
// this coordinator stores all their shards, because the counts are not worth a download from S3.
func (s *shardService) diffDatasets(ctx context.Context, before, after string) *api.SetChange {
	surplus := map[uint64]int{} // for each image hash, its count in after minus its count in before
	for manifest, sign := range map[string]int{before: -1, after: 1} {
		m, err := s.storedManifest(manifest)
		if err != nil || ctx.Err() != nil || len(s.store.Lacking(m)) > 0 {
			return nil
		}
		content, err := s.readDatasetContent(ctx, m)
		if err != nil {
			return nil
		}
		for example, copies := range content.copiesByExample {
			surplus[example.imageHash] += sign * copies
		}
	}
	change := &api.SetChange{}
	for _, n := range surplus {
		change.Added, change.Removed = change.Added+uint32(max(n, 0)), change.Removed+uint32(max(-n, 0))
	}
	return change
}
