//go:build !linux && !darwin

package search

import "io/fs"

// identityOf adds nothing to a file's size and modification time on these systems.
func identityOf(fs.FileInfo) (inode uint64, changed int64) { return 0, 0 }
