//go:build linux || darwin

package platform

import (
	"os"

	"golang.org/x/sys/unix"
)

// maxAttributeBytes limits the value of an extended attribute.
const maxAttributeBytes = 256

// SetAttribute gives an open file a short extended attribute, whose name begins with "user.". Many
// file systems have none.
func SetAttribute(f *os.File, name, value string) error {
	return unix.Fsetxattr(int(f.Fd()), name, []byte(value), 0)
}

// Attribute returns what SetAttribute has stored, or "".
func Attribute(path, name string) string {
	value := make([]byte, maxAttributeBytes)
	n, err := unix.Getxattr(path, name, value)
	if err != nil {
		return ""
	}
	return string(value[:n])
}
