//go:build unix

package platform

import (
	"io/fs"
	"os"
	"syscall"
)

func ownedByThisAccount(info fs.FileInfo) bool {
	stat, known := info.Sys().(*syscall.Stat_t)
	return known && int(stat.Uid) == os.Geteuid()
}
