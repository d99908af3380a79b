package coordinator

import (
	"cmp"
	"context"
	"errors"
	"io"
	"slices"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/metrics"
	"convoy/internal/cluster/rpc"
	"convoy/internal/cluster/shardpatch"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/system/disk"
)

// A new version of a dataset is transferred as patches. A patch describes a shard by its new images,
// and by references to images in shards that the receiver already has. Clients upload patches, and
// coordinators replicate and fetch them. If a patch cannot be applied, the complete shard is sent
// instead.

// maxPatchBaseDatasets limits how many stored datasets are searched for the images of a new dataset.
// Each further dataset lengthens the list of image hashes that must be read and sent.
const maxPatchBaseDatasets = 3

// choosePatchBaseDatasets returns the local datasets that probably share images with the dataset m, so that
// patches can refer to those images. Datasets with the same name come first, and newer before older.
// The list of their image hashes may take at most 1 % of missingBytes, so a dataset of tiny images gets
// no bases.
func (s *shardService) choosePatchBaseDatasets(ctx context.Context, m core.Manifest, missingBytes int64) (bases []core.Manifest) {
	if m.IsBlob() || missingBytes == 0 {
		return nil
	}
	type candidate struct {
		core.Manifest
		nameMismatch   int // 0 if the dataset has the same name as m, else 1; the first sort key
		committedNanos int64
	}
	var all []candidate
	selfDigest, readable := m.Digest(), s.datasetReadFilter(ctx)
	for sum, set := range s.replica.FSM().Datasets() {
		if !set.StoredOnQuorum || sum == selfDigest || !readable(sum.String()) {
			continue
		}
		base, err := s.store.Manifest(sum)
		if err != nil || base.IsBlob() || !hasSameImageSize(base, m) {
			continue
		}
		c := candidate{Manifest: base, committedNanos: set.CommittedUnixNanos}
		if base.Name != m.Name {
			c.nameMismatch = 1
		}
		all = append(all, c)
	}
	slices.SortFunc(all, func(a, b candidate) int {
		return cmp.Or(cmp.Compare(a.nameMismatch, b.nameMismatch), cmp.Compare(b.committedNanos, a.committedNanos))
	})
	budget := missingBytes / 100
	for _, c := range all {
		listed := int64(c.Train+c.Val+c.Test) * shardpatch.MaxHashListBytesPerImage
		if len(bases) < maxPatchBaseDatasets && listed <= budget && len(s.store.Lacking(c.Manifest)) < len(c.Shards) {
			bases, budget = append(bases, c.Manifest), budget-listed
		}
	}
	return bases
}

// hasSameImageSize reports whether two datasets store their images at the same size. Only then can
// they have images in common.
func hasSameImageSize(base, m core.Manifest) bool {
	return base.Photos.Side == m.Photos.Side && (m.HasPhotos() || base.ImageBytes() == m.ImageBytes())
}

// listImageHashes calls yield with the image hashes of each shard of the datasets. It skips the shards that
// are missing or unreadable on this coordinator.
func (s *shardService) listImageHashes(ctx context.Context, datasets []core.Manifest, yield func(*api.ShardImages) error) error {
	for _, m := range datasets {
		for _, shard := range m.Shards {
			if err := ctx.Err(); err != nil {
				return status.FromContextError(err).Err()
			}
			if !s.store.Has(shard.Digest()) {
				continue
			}
			examples, err := s.index.AllExamples(ctx, shard)
			if err != nil {
				continue
			}
			if err := yield(shardpatch.ListImageHashes(shard.Digest(), examples)); err != nil {
				return err
			}
		}
	}
	return nil
}

// indexKnownImages returns an index of the images in the datasets, from which patches can be built.
func (s *shardService) indexKnownImages(ctx context.Context, datasets []core.Manifest) *shardpatch.ReceiverImageIndex {
	known := &shardpatch.ReceiverImageIndex{}
	// The error is ignored, because an incomplete index only makes the patches larger.
	_ = s.listImageHashes(ctx, datasets, func(list *api.ShardImages) error {
		known.AddShardImages(list)
		return nil
	})
	return known
}

func (s *shardService) KnownImages(req *api.KnownImagesRequest, stream grpc.ServerStreamingServer[api.ShardImages]) error {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return err
	}
	ctx := stream.Context()
	return s.listImageHashes(ctx, s.choosePatchBaseDatasets(ctx, m, min(req.GetMissingBytes(), m.Bytes())), stream.Send)
}

// rebuildShardFromPatch reconstructs a complete shard from a patch and from the local shards that the patch
// refers to.
func (s *shardService) rebuildShardFromPatch(patch *api.Patch) (*api.PutShardRequest, error) {
	sum, content, err := shardpatch.Apply(patch, s.store.Store, maxShardBytes)
	if errors.Is(err, shardpatch.ErrInvalid) {
		return nil, status.Errorf(codes.InvalidArgument, "%v: send the whole shard", err)
	} else if err != nil {
		return nil, status.Errorf(codes.NotFound, "coordinator %s cannot assemble shard %.8s: %v: send the whole shard", s.cfg.ID, sum, err)
	}
	return &api.PutShardRequest{Sha256: sum[:], Data: content}, nil
}

func (s *shardService) PutPatch(ctx context.Context, patch *api.Patch) (*api.PutPatchResponse, error) {
	shard, err := s.rebuildShardFromPatch(patch)
	if err != nil {
		return nil, err
	}
	return &api.PutPatchResponse{}, s.putShardOnQuorum(ctx, patch, shard)
}

func (s *shardService) StorePatch(ctx context.Context, patch *api.Patch) (*api.PutPatchResponse, error) {
	shard, err := s.rebuildShardFromPatch(patch)
	if err == nil {
		_, err = s.StoreShard(ctx, shard)
	}
	return &api.PutPatchResponse{}, err
}

// putShardOnQuorum stores a shard on a quorum of the coordinators. If patch is not nil, it tries to
// send the patch instead of the complete shard.
func (s *shardService) putShardOnQuorum(ctx context.Context, patch *api.Patch, shard *api.PutShardRequest) error {
	return s.callAllAndAwaitQuorum(ctx, quorumWriteTimeout, "the shard is stored", "start the coordinators that are missing and send it again",
		func(ctx context.Context, c peerStoreClient) error { return c.sendPatchOrShard(ctx, patch, shard) })
}

// sendPatchOrShard stores a shard on one coordinator. It sends the patch if the patch refers to
// existing shards. It sends the complete shard otherwise, or if the coordinator rejects the patch.
func (c peerStoreClient) sendPatchOrShard(ctx context.Context, patch *api.Patch, shard *api.PutShardRequest) error {
	if len(patch.GetBases()) > 0 {
		if _, err := c.StorePatch(ctx, patch); !shardpatch.ShouldSendFullShard(status.Code(err)) {
			return err
		}
	}
	_, err := c.StoreShard(ctx, shard)
	return err
}

func (s *shardService) FetchPatches(req *api.FetchPatchesRequest, stream grpc.ServerStreamingServer[api.Patch]) error {
	if n := len(req.GetManifests()); n > maxPatchBaseDatasets {
		return status.Errorf(codes.InvalidArgument, "%d sets to draw on: want at most %d", n, maxPatchBaseDatasets)
	}
	var bases []core.Manifest
	for _, b := range req.GetManifests() {
		sum, err := parseDigest(b)
		if err != nil {
			return err
		}
		if m, err := s.store.Manifest(sum); err == nil {
			bases = append(bases, m)
		}
	}
	known := s.indexKnownImages(stream.Context(), bases)
	for _, b := range req.GetShards() {
		sum, err := parseDigest(b)
		if err != nil {
			return err
		}
		content, err := s.store.Get(sum)
		if err != nil { // skip the shard; the client fetches it from another coordinator
			continue
		}
		if err := stream.Send(known.BuildPatch(sum, content)); err != nil {
			return err
		}
	}
	return nil
}

// fetchShardsAsPatches fetches as many of a dataset's missing shards as it can as patches from other
// coordinators. It returns the shards that are still missing.
func (s *shardService) fetchShardsAsPatches(ctx context.Context, m core.Manifest) (missing []core.Shard) {
	missing = s.store.Lacking(m)
	bases := s.choosePatchBaseDatasets(ctx, m, core.Manifest{Shards: missing}.Bytes())
	for _, other := range s.otherMembers() {
		if len(bases) == 0 || len(missing) == 0 {
			break
		}
		c, err := s.storeClientFor(other)
		if err == nil {
			err = s.fetchPatchesFrom(ctx, c, missing, bases)
		}
		if err != nil {
			s.log.Debug("shards not fetched as patches", zap.String("from", other.ID), zap.Error(err))
		}
		missing = s.store.Lacking(m)
	}
	return missing
}

func (s *shardService) fetchPatchesFrom(ctx context.Context, c peerStoreClient, shards []core.Shard, bases []core.Manifest) error {
	ctx, resetTimer, stop := rpc.WithIdleTimeout(ctx, s.transferTimeout.Scale(peerCallTimeout))
	defer stop()
	patches, err := c.FetchPatches(ctx, &api.FetchPatchesRequest{Shards: digestsOf(shards), Manifests: digestsOf(bases)})
	if err != nil {
		return err
	}
	for {
		patch, err := patches.Recv()
		if errors.Is(err, io.EOF) {
			return nil
		} else if err != nil {
			return err
		}
		sum, content, err := shardpatch.Apply(patch, s.store.Store, maxShardBytes)
		// A patch fails if a shard that it refers to is missing here. The next patch may still apply.
		if err == nil {
			if err := disk.Room(s.cfg.Dir, int64(len(content))); err != nil {
				return err
			}
			if err := s.storeAndIndexShard(sum, content); err != nil {
				return err
			}
			s.cfg.Metrics.CountRefetchedObjects(metrics.LabelShard, 1)
		}
		resetTimer()
	}
}

func digestsOf[T interface{ Digest() digest.Sum }](all []T) [][]byte {
	return lists.Map(all, func(v T) []byte {
		sum := v.Digest()
		return sum[:]
	})
}
