// Package paths tells what a name stands for, without opening it: a path or an S3 address, an archive,
// or a junk file. It stands apart from package objects so that its users need not link the AWS SDK.
package paths

import (
	"path/filepath"
	"strings"
)

// S3Scheme begins an S3 address.
const S3Scheme = "s3://"

// IsS3 reports whether name is meant as an S3 address, and not as a path.
func IsS3(name string) bool {
	return len(name) >= len(S3Scheme) && strings.EqualFold(name[:len(S3Scheme)], S3Scheme)
}

// Spellings returns the names under which another process may know a place: a folder's absolute
// path, and that path without symbolic links.
func Spellings(name string) []string {
	full, err := filepath.Abs(name)
	if IsS3(name) || err != nil {
		return []string{name}
	}
	if direct, err := filepath.EvalSymlinks(full); err == nil && direct != full {
		return []string{full, direct}
	}
	return []string{full}
}
