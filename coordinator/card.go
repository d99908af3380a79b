package coordinator

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/data/core"
	"convoy/data/figure"
	"convoy/digest"
)

// figureBox returns CardFacts.FigureBox for a committed data set. It reads the first test examples,
// and only of a set whose manifest allows figures.
func (s *shardService) figureBox(ctx context.Context, m core.Manifest) (uint32, error) {
	if mean, _ := m.Moments(); !m.ForRecipe().MayBeFigures() || !figure.Possible(m.Height, m.Width, mean) {
		return 0, nil
	}
	ctx, giveUp := context.WithCancelCause(ctx)
	defer giveUp(nil)
	set := core.Digits()
	if !m.Builtin() {
		lazy, err := core.Lazily(ctx, m, core.MaxShardBytes, shardSource{s, giveUp})
		if err != nil {
			return 0, invalid(err)
		}
		set = lazy.Set()
	}
	box := figure.BoxOf(m.Height, m.Width, set.Split(core.SampleSplit(m)))
	if err := context.Cause(ctx); err != nil {
		if s.placed(m.Digest()) {
			return 0, status.Errorf(codes.FailedPrecondition, "coordinator %s cannot read %s: %v", s.cfg.ID, m.Title(), err)
		}
		return 0, status.Errorf(codes.Unavailable, "read the test examples of %s: %v: submit again", m.Title(), err)
	}
	return uint32(box), nil
}

// shardSource gives a lazy set the cluster's shards, and ends it at the first one that is missing.
type shardSource struct {
	shards *shardService
	giveUp context.CancelCauseFunc
}

func (s shardSource) Get(ctx context.Context, sum digest.Sum) ([]byte, error) {
	return s.shards.shard(ctx, sum)
}

func (s shardSource) Trouble(err error) { s.giveUp(err) }
