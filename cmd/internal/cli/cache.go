package cli

import (
	"cmp"
	"crypto/rand"
	"os"
	"path/filepath"
	"testing"

	"convoy/internal/system/platform"
)

// DefaultCacheBytes bounds a worker's cache of shards.
const DefaultCacheBytes = 32 << 30

// DefaultCache returns a per-user folder for shards, because one user cannot write to another's. If
// another account has taken the usual name, and so could read the shards, it chooses another folder.
func DefaultCache() string {
	dir := platform.UserTempFolder("convoy-cache")
	if _, err := os.Lstat(dir); err == nil && !platform.IsOwnFolder(dir) {
		return cmp.Or(UserCache("shards"), dir+"-"+rand.Text())
	}
	return dir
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
