package raftnode

import (
	"errors"
	"fmt"
	"os"
	"time"

	"github.com/hashicorp/raft-wal/segment"
	"github.com/hashicorp/raft-wal/types"
)

// finishSegmentRotation completes a WAL segment rotation that a crash has
// interrupted. raft-wal seals a full segment file, and records that in its
// metadata database a little later. After a crash between the two steps,
// raft-wal would reopen the sealed segment and reject every append. So
// finishSegmentRotation updates the metadata before raft-wal opens the log.
func finishSegmentRotation(dir string, meta types.MetaStore) error {
	state, err := meta.Load(dir)
	if err != nil {
		return err
	}
	last := len(state.Segments) - 1
	if last < 0 || !state.Segments[last].SealTime.IsZero() {
		return nil
	}
	tail := &state.Segments[last]
	writer, err := segment.NewFiler(dir, failpointVFS{newSegmentVFS()}).RecoverTail(*tail)
	if errors.Is(err, os.ErrNotExist) {
		return nil // raft-wal creates a missing tail segment file itself
	}
	if err != nil {
		return fmt.Errorf("recover the last file: %w", err)
	}
	sealed, start, err := writer.Sealed()
	end := writer.LastIndex()
	if err = errors.Join(err, writer.Close()); err != nil || !sealed {
		return err
	}
	tail.SealTime, tail.IndexStart, tail.MaxIndex = time.Now(), start, end
	state.Segments = append(state.Segments, types.SegmentInfo{
		ID: state.NextSegmentID, BaseIndex: end + 1, MinIndex: end + 1,
		SizeLimit: tail.SizeLimit, Codec: tail.Codec, CreateTime: time.Now(),
	})
	state.NextSegmentID++
	if err := meta.CommitState(state); err != nil {
		return fmt.Errorf("note that the last file is full: %w", err)
	}
	return nil
}
