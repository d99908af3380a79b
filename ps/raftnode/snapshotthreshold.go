package raftnode

import (
	"context"
	"math"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"

	"convoy/internal/system/disk"
	"convoy/internal/system/sleep"
)

const (
	// snapshotCheckInterval is how often Raft checks whether enough log entries
	// have accumulated for a new snapshot.
	snapshotCheckInterval = 10 * time.Second
	// minEntriesPerSnapshot is the minimum number of log entries between two
	// snapshots. A restart replays all entries after the last snapshot, so a
	// small FSM is snapshotted often.
	minEntriesPerSnapshot = 512
	// amortizedSnapshotBytesPerEntry limits the amortised cost of snapshots. A large FSM
	// is snapshotted so rarely that at most this many snapshot bytes are
	// written per log entry.
	amortizedSnapshotBytesPerEntry = 16 << 10
)

// TuneSnapshotThreshold periodically adapts the number of log entries between Raft
// snapshots to the size of the last snapshot. It suspends snapshots while the
// disk has too little free space for one. It returns when ctx ends.
func (n *Node) TuneSnapshotThreshold(ctx context.Context) {
	for {
		if err := n.updateSnapshotThreshold(); err != nil {
			n.env.Logger.Warn("snapshots keep their pace", zap.Error(err))
		}
		if !sleep.ForTick(ctx, 6*sleep.IdleTick) {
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
	threshold := uint64(max(minEntriesPerSnapshot, size/amortizedSnapshotBytesPerEntry))
	if space, err := disk.Measure(n.env.DataDir); err == nil && space.Free < 2*(size+walSegmentBytes) {
		threshold = math.MaxUint64
	}
	return n.reloadConfig(func(c *raft.ReloadableConfig) { c.SnapshotThreshold = threshold })
}
