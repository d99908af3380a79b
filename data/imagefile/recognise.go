package imagefile

import (
	"io"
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

// HasSignature reports whether a file can be opened, and its first bytes show that it is an image.
// BMP and PNM do not count: a text may begin like them.
func HasSignature[F io.ReadCloser](open func(name string) (F, error), name string) bool {
	f, err := open(name)
	if err != nil {
		return false
	}
	defer func() { _ = f.Close() }() // only read
	head, err := io.ReadAll(io.LimitReader(f, 12))
	return err == nil && (isWebP(head) || has(head, 0, "\x89PNG\r\n\x1a\n", "\xff\xd8\xff", "GIF87a", "GIF89a", "II*\x00", "MM\x00*"))
}
