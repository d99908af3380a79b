package imagefile

import (
	"path/filepath"
	"slices"
	"strings"
)

// endings lists the endings of image files. It includes formats that cannot be
// decoded, so that such a file is an error and is not silently ignored.
var endings = []string{
	".png", ".apng", ".jpg", ".jpeg", ".jpe", ".jfif", ".jif", ".bmp", ".dib", ".gif", ".webp", ".tif", ".tiff",
	".ppm", ".pgm", ".pbm", ".pnm", ".pam", ".heic", ".heif", ".hif", ".avif", ".jp2", ".jxl",
}

// HasEnding reports whether a file's name has the ending of an image file, in
// upper or lower case.
func HasEnding(name string) bool {
	return slices.Contains(endings, strings.ToLower(filepath.Ext(name)))
}
