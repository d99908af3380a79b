package keys

import (
	"os"
	"path/filepath"
	"slices"
)

// Keeps reports whether dir is the folder of a key or an authority, and has or may get an entry of
// this name.
func Keeps(dir, entry string) bool {
	has := func(name string) bool {
		_, err := os.Stat(filepath.Join(dir, name))
		return err == nil
	}
	return slices.Contains([]string{authorityFile, issuedFolder, rootFile, keyFile, renewerFile, RevokedFile}, entry) &&
		(has(authorityFile) || has(rootFile))
}
