package paths

import "regexp"

// This file recognises archives by the endings of their names.

var ending = regexp.MustCompile(`(?i)^(.+?)\.(zip|tar|tar\.(gz|bz2|zst|xz)|tgz|tbz2?|tzst|txz)$`)

// ArchiveStem returns a file's name without the ending of an archive, and whether it has one.
func ArchiveStem(name string) (stem string, is bool) {
	if m := ending.FindStringSubmatch(name); m != nil {
		return m[1], true
	}
	return name, false
}
