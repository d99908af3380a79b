package cli

import (
	"os"
	"path/filepath"
	"strconv"
)

// DefaultCacheBytes bounds a worker's cache of shards.
const DefaultCacheBytes = 32 << 30

// DefaultCache returns a per-user folder for shards, because one user cannot write to another's.
func DefaultCache() string {
	name := "convoy-cache"
	if id := os.Getuid(); id > 0 { // -1 on Windows, where each user has a temporary folder
		name += "-" + strconv.Itoa(id)
	}
	return filepath.Join(os.TempDir(), name)
}
