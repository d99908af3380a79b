package backup

import (
	"archive/tar"
	"io"
)

// Begins reports whether a file begins as a backup does, in any format.
func Begins(file io.Reader) bool {
	first, err := tar.NewReader(file).Next()
	return err == nil && first.Name == headName
}
