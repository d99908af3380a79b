package cli

import (
	"os"
	"path/filepath"
	"strconv"
	"testing"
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

// UserCacheVariable names the folder of the caches that outlive a command. UserCacheOff turns
// them off.
const (
	UserCacheVariable = "CONVOY_USER_CACHE"
	UserCacheOff      = "off"
)

// UserCache returns the folder of the user's cache of a kind, such as "photos", which may not exist
// yet. It returns "" if there is to be none. Tests have none unless they set UserCacheVariable.
func UserCache(kind string) string {
	root, err := os.Getenv(UserCacheVariable), error(nil)
	switch {
	case root == UserCacheOff, root == "" && testing.Testing():
		return ""
	case root == "":
		root, err = os.UserCacheDir()
		root = filepath.Join(root, "convoy")
	default:
		root, err = filepath.Abs(root)
	}
	if err != nil { // there is no home folder
		return ""
	}
	return filepath.Join(root, kind)
}
