//go:build !unix

package audience

import (
	"io/fs"
	"os"
)

func permitted(string, fs.FileInfo, fs.FileMode) Audience { return Everyone }

func setGroup(*os.File, int) bool { return false }

func umask() fs.FileMode { return 0 }
