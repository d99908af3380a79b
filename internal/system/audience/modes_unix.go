//go:build unix

package audience

import (
	"io/fs"
	"os"
	"sync"
	"syscall"
)

// An aclEntry has the permissions of a user or a group other than a file's owner, as the bits for others.
type aclEntry struct {
	group       int // -1 for a user
	permissions fs.FileMode
}

func groupOf(info fs.FileInfo) int { return int(info.Sys().(*syscall.Stat_t).Gid) }

// permitted returns the accounts that have all permissions in need. It errs on the private side: it leaves
// out the single users that an ACL admits.
func permitted(path string, info fs.FileInfo, need fs.FileMode) Audience {
	groupPermissions := info.Mode() & groupBits >> 3 // with an ACL, the mask of its entries
	entries := readACL(path, groupOf(info))
	if entries == nil {
		entries = []aclEntry{{groupOf(info), groupPermissions}}
	}
	a := Audience{restricted: info.Mode()&need != need}
	for _, e := range entries {
		switch granted := e.permissions&groupPermissions&need == need; {
		case granted && e.group >= 0:
			a.groups = append(a.groups, e.group)
		case !granted && e.group < 0: // that user may be a member of any group
			return Owner
		case !granted:
			a.restricted = true
		}
	}
	if !a.restricted {
		return Everyone
	}
	return a
}

// setGroup gives a file to a group, and reports whether its group permissions then apply to no one else.
func setGroup(f *os.File, group int) bool {
	_ = f.Chown(-1, group) // a setgid folder may have set it already, and some mounts only pretend to
	info, err := f.Stat()
	return err == nil && groupOf(info) == group && removeACL(f)
}

var umaskLock sync.Mutex

// umask returns the process's umask. Reading it needs a change, so it is strict for a moment.
func umask() fs.FileMode {
	umaskLock.Lock()
	defer umaskLock.Unlock()
	mask := syscall.Umask(groupBits | othersBits)
	syscall.Umask(mask)
	return fs.FileMode(mask)
}
