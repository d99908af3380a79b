package search

import (
	"io/fs"
	"syscall"
)

// identityOf returns a file's inode, and the time of its last change, which no program can set back.
func identityOf(info fs.FileInfo) (inode uint64, changed int64) {
	if s, is := info.Sys().(*syscall.Stat_t); is {
		return s.Ino, s.Ctim.Nano()
	}
	return 0, 0
}
