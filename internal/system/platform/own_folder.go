package platform

import (
	"os"
	"path/filepath"
	"strconv"
)

// UserTempFolder returns the path of a temporary folder that all processes of this account share.
// Another account could create that folder first, so check it with IsOwnFolder.
func UserTempFolder(name string) string {
	if id := os.Getuid(); id > 0 { // -1 on Windows, where each user has a temporary folder
		name += "-" + strconv.Itoa(id)
	}
	return filepath.Join(os.TempDir(), name)
}

// IsOwnFolder reports whether a path is a folder of this account, and not a link to one.
func IsOwnFolder(path string) bool {
	info, err := os.Lstat(path)
	return err == nil && info.IsDir() && ownedByThisAccount(info)
}
