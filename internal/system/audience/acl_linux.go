package audience

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"slices"

	"golang.org/x/sys/unix"
)

// Linux keeps a POSIX ACL in an extended attribute: a version of 4 bytes, and then for each entry its tag
// (2 bytes), its permissions (2) and its ID (4). See acl(5) and linux/posix_acl_xattr.h.
const (
	accessACL  = "system.posix_acl_access"
	defaultACL = "system.posix_acl_default"

	versionBytes, entryBytes = 4, 8

	tagUser, tagOwningGroup, tagGroup = 0x02, 0x04, 0x08
)

// readACL returns nil for a file without an ACL.
func readACL(path string, owningGroup int) (entries []aclEntry) {
	size, err := unix.Getxattr(path, accessACL, nil)
	if err != nil || size <= versionBytes {
		return nil
	}
	acl := make([]byte, size)
	if read, err := unix.Getxattr(path, accessACL, acl); err != nil || read != size || (size-versionBytes)%entryBytes != 0 {
		return []aclEntry{{group: owningGroup}} // it is being changed, so assume that it admits no one
	}
	for entry := range slices.Chunk(acl[versionBytes:], entryBytes) {
		permissions := fs.FileMode(binary.LittleEndian.Uint16(entry[2:]))
		switch binary.LittleEndian.Uint16(entry) {
		case tagUser:
			entries = append(entries, aclEntry{-1, permissions})
		case tagOwningGroup:
			entries = append(entries, aclEntry{owningGroup, permissions})
		case tagGroup:
			entries = append(entries, aclEntry{int(binary.LittleEndian.Uint32(entry[4:])), permissions})
		}
	}
	return entries
}

// removeACL removes the entries that a file has inherited from its folder's default ACL. They would take effect
// together with the group's permissions.
func removeACL(f *os.File) bool {
	_ = unix.Fremovexattr(int(f.Fd()), defaultACL) // only a folder has one, and its own mode protects what is in it
	err := unix.Fremovexattr(int(f.Fd()), accessACL)
	return err == nil || errors.Is(err, unix.ENODATA) || errors.Is(err, unix.ENOTSUP)
}
