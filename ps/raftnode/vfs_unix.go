//go:build unix

package raftnode

import (
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// newSegmentVFS returns the file system for raft-wal's segment files. On Unix
// that is raft-wal's default one.
func newSegmentVFS() types.VFS { return fs.New() }
