package coordinator

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/data/figure"
)

// measureCentredObjectSize returns the size in pixels of the single centred object, such as an MNIST
// digit, that each image of a committed dataset shows. The model card records that size as
// CardFacts.FigureBox. The result is 0 unless it is a known set of digits. Only the first test examples are
// read, and only if the manifest does not already rule such images out.
func (s *shardService) measureCentredObjectSize(ctx context.Context, m core.Manifest) (uint32, error) {
	if mean, _ := m.Moments(); !m.ForRecipe().IsDigitSet() || !figure.Possible(m.Height, m.Width, mean) {
		return 0, nil
	}
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	set := core.Digits()
	if !m.Builtin() {
		lazy, err := core.Lazily(ctx, m, core.MaxShardBytes, lazyShardSource{s, cancel})
		if err != nil {
			return 0, invalidArgument(err)
		}
		set = lazy.Set()
	}
	box := figure.BoxOf(m.Height, m.Width, set.Split(core.SampleSplit(m)))
	if err := context.Cause(ctx); err != nil {
		if s.isExternalDataset(m.Digest()) {
			return 0, status.Errorf(codes.FailedPrecondition, "coordinator %s cannot read %s: %v", s.cfg.ID, m.Title(), err)
		}
		return 0, status.Errorf(codes.Unavailable, "read the test examples of %s: %v: submit again", m.Title(), err)
	}
	return uint32(box), nil
}

// lazyShardSource supplies the cluster's shards to a lazily loaded dataset. It cancels the loading as
// soon as a shard cannot be read.
type lazyShardSource struct {
	shards *shardService
	cancel context.CancelCauseFunc
}

func (s lazyShardSource) Get(ctx context.Context, sum digest.Sum) ([]byte, error) {
	return s.shards.readOrFetchShard(ctx, sum)
}

func (s lazyShardSource) Trouble(err error) { s.cancel(err) }
