package coordinator

import (
	"context"
	"time"

	"convoy/api"
	"convoy/cluster/versions"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/lists"
)

// linkVersions gives each data set the one of its name that was uploaded before it.
func (v *inventory) linkVersions() {
	var all []*api.SetUsage
	for _, set := range v.sets {
		if set.Kind == api.SetKind_SET_KIND_DATA {
			all = append(all, set.SetUsage)
		}
	}
	all = versions.NewestFirst(all)
	for i := 1; i < len(all); i++ {
		if all[i].Name == all[i-1].Name {
			all[i-1].Previous = all[i].Manifest
		}
	}
}

// compareLimit is how long one call compares versions. Shards that an earlier release stored must
// be indexed first, and the next call continues that.
const compareLimit = 3 * time.Second

// compare sets the changes of sets since their previous versions. A count could tell a user
// whether another's set has an image, so the caller must be allowed to read both.
func (s *storageService) compare(ctx context.Context, sets []*api.SetUsage) {
	ctx, cancel := context.WithTimeout(ctx, compareLimit)
	defer cancel()
	readable := s.readableSets(ctx)
	for _, set := range sets {
		if set.Previous == "" || !readable(set.Manifest) || !readable(set.Previous) {
			continue
		}
		pair := [2]string{set.Previous, set.Manifest}
		if known, has := s.changes.Load(pair); has {
			set.Change = known.(*api.SetChange)
		} else if set.Change = s.shards.change(ctx, set.Previous, set.Manifest); set.Change != nil {
			s.changes.Store(pair, set.Change)
		}
	}
}

// change compares the images of two sets. It returns nil unless it has seen them all.
func (s *shardService) change(ctx context.Context, before, after string) *api.SetChange {
	surplus := map[uint64]int32{} // by the image's hash
	count := func(manifest string, sign int32) bool {
		sum, err := digest.Parse(manifest)
		m, missing := s.store.Manifest(sum)
		if err != nil || missing != nil {
			return false
		}
		m.Shards = lists.Where(m.Shards, func(s core.Shard) bool { return s.Split != core.NumbersSplit })
		unseen := len(m.Shards)
		err = s.listImages(ctx, []core.Manifest{m}, func(list *api.ShardImages) error {
			for _, hash := range list.Hashes {
				surplus[hash] += sign
			}
			unseen--
			return nil
		})
		return err == nil && unseen == 0
	}
	if !count(before, -1) || !count(after, 1) {
		return nil
	}
	change := &api.SetChange{}
	for _, n := range surplus {
		change.Added, change.Removed = change.Added+uint32(max(n, 0)), change.Removed+uint32(max(-n, 0))
	}
	return change
}
