package raftnode

import (
	"context"
	"math"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/system/coalesce"
	"convoy/internal/system/disk"
)

const (
	snapshotInterval = 10 * time.Second
	// A start replays the entries after the snapshot, so a small state is saved often. A
	// large one is saved so rarely that it costs an entry bytesPerEntry.
	leastEntries  = 512
	bytesPerEntry = 16 << 10
)

// PaceSnapshots adapts the number of entries between snapshots to their size, and puts them
// off while the disk has no room for one. It returns when ctx ends.
func (n *Node) PaceSnapshots(ctx context.Context) {
	for {
		if err := n.pace(); err != nil {
			n.host.Log.Warn("snapshots keep their pace", zap.Error(err))
		}
		if !coalesce.Sleep(ctx, 6*coalesce.Period) {
			return
		}
	}
}

func (n *Node) pace() error {
	list, err := n.snapshots.List()
	if err != nil {
		return err
	}
	var size int64
	if len(list) > 0 {
		size = list[0].Size
	}
	threshold := uint64(max(leastEntries, size/bytesPerEntry))
	if space, err := disk.Measure(n.host.Dir); err == nil && space.Free < 2*(size+segmentBytes) {
		threshold = math.MaxUint64
	}
	return n.reload(func(c *raft.ReloadableConfig) { c.SnapshotThreshold = threshold })
}
