// Package archivename recognises archives by the endings of their names.
package archivename

import "regexp"

var ending = regexp.MustCompile(`(?i)^(.+?)\.(zip|tar|tar\.(gz|bz2|zst|xz)|tgz|tbz2?|tzst|txz)$`)

// Stem returns a file's name without the ending of an archive, and whether it has one.
func Stem(name string) (stem string, is bool) {
	if m := ending.FindStringSubmatch(name); m != nil {
		return m[1], true
	}
	return name, false
}
