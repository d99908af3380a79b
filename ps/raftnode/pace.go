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
	snapshotCheckInterval = 10 * time.Second
	// A start replays the entries after the snapshot, so a small state is saved often. A
	// large one is saved so rarely that it costs an entry snapshotBytesPerEntry.
	minEntriesPerSnapshot = 512
	snapshotBytesPerEntry = 16 << 10
)

// PaceSnapshots adapts the number of entries between snapshots to their size, and puts them
// off while the disk has no room for one. It returns when ctx ends.
func (n *Node) PaceSnapshots(ctx context.Context) {
	for {
		if err := n.updateSnapshotThreshold(); err != nil {
			n.env.Log.Warn("snapshots keep their pace", zap.Error(err))
		}
		if !coalesce.Sleep(ctx, 6*coalesce.Period) {
			return
		}
	}
}

func (n *Node) updateSnapshotThreshold() error {
	list, err := n.snapshots.List()
	if err != nil {
		return err
	}
	var size int64
	if len(list) > 0 {
		size = list[0].Size
	}
	threshold := uint64(max(minEntriesPerSnapshot, size/snapshotBytesPerEntry))
	if space, err := disk.Measure(n.env.Dir); err == nil && space.Free < 2*(size+walSegmentBytes) {
		threshold = math.MaxUint64
	}
	return n.reloadConfig(func(c *raft.ReloadableConfig) { c.SnapshotThreshold = threshold })
}
