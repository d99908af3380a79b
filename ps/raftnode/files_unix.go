//go:build unix

package raftnode

import (
	"github.com/hashicorp/raft-wal/fs"
	"github.com/hashicorp/raft-wal/types"
)

// newSegmentVFS is the file system of raft-wal's files.
func newSegmentVFS() types.VFS { return fs.New() }
