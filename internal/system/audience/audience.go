// Package audience gives an output the read permissions of the data that it came from. It is for files
// that hold pixels, file names or the IDs of groups such as patients.
//
// [For] finds out who can read all sources: everyone, a group, or only the owner. An [Audience] then
// creates files and folders for them, always narrowed by the umask. A restricted file is created for
// its owner, and is opened to its group only after it belongs to that group. So a file system that
// refuses chown or chmod leaves the file private, or with the one mode that it gives all files.
//
// A folder restricts all that is in it. So the code that fills a run or an imported set needs no
// Audience, and one chmod shares the whole folder.
//
// On Windows a file inherits the ACL of its folder, and the package restricts nothing.
package audience

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"

	"convoy/internal/system/platform"
)

// An Audience is the accounts that may read an output. The zero value is everyone.
type Audience struct {
	restricted bool
	groups     []int       // if restricted: the members of any of these may read, besides the owner
	withheld   fs.FileMode // permissions of the group and of others that a replaced file did not have
}

// Everyone is the audience of an output that only the umask restricts, and Owner that of a private one.
var Everyone, Owner = Audience{}, Audience{restricted: true}

const (
	ownerBits  = 0o700
	groupBits  = 0o070
	othersBits = 0o007
)

// The permissions that a reader needs, as the bits for others.
const (
	toRead  = 0o4
	toEnter = 0o1
	toList  = toRead | toEnter
)

// And returns the accounts that are in both audiences. Two different groups leave only the owner.
func (a Audience) And(b Audience) Audience {
	both := Audience{restricted: a.restricted || b.restricted, withheld: a.withheld | b.withheld}
	switch {
	case !a.restricted:
		both.groups = b.groups
	case !b.restricted:
		both.groups = a.groups
	default:
		both.groups = slices.DeleteFunc(slices.Clone(a.groups), func(group int) bool { return !slices.Contains(b.groups, group) })
	}
	return both
}

// IsOwner reports whether no other account is in the audience.
func (a Audience) IsOwner() bool { return a.restricted && len(a.groups) == 0 }

// Replacing narrows a to the permissions of the file or folder at path, so that its replacement is open to no
// further account. An empty file does not count, because mktemp makes private ones.
func (a Audience) Replacing(path string) Audience {
	info, err := os.Stat(path)
	if err != nil || !info.IsDir() && info.Size() == 0 {
		return a
	}
	need := fs.FileMode(toRead)
	if info.IsDir() {
		need = toEnter
	}
	a.withheld |= ^info.Mode() & (groupBits | othersBits)
	return a.And(permitted(path, info, need))
}

// Mode returns the mode with which to create a file (0o666) or a folder (0o777). Call Grant afterwards.
func (a Audience) Mode(usual fs.FileMode) fs.FileMode {
	if a.restricted {
		return usual & ownerBits
	}
	return usual &^ a.withheld
}

// Grant opens a file or a folder that was created with Mode to the audience's group, if there is one. A
// folder gets the setgid bit, so that its files belong to the group too. If the user is no member of the group,
// or the file system refuses, the file stays private.
func (a Audience) Grant(f *os.File) {
	if len(a.groups) == 0 {
		return
	}
	info, err := f.Stat()
	if err != nil {
		return
	}
	mode := fs.FileMode(0o660)
	if info.IsDir() {
		mode = 0o770 | fs.ModeSetgid
	}
	if mode &^= umask() | a.withheld; mode&groupBits == 0 {
		return
	}
	for _, group := range a.groups {
		if setGroup(f, group) {
			_ = f.Chmod(mode) // otherwise it stays private
			return
		}
	}
}

// Replace is platform.Replace for a file of this audience.
func (a Audience) Replace(path string, fill func(*os.File) error) error {
	return platform.Replace(path, a.Mode(0o666), func(f *os.File) error {
		a.Grant(f)
		return fill(f)
	})
}

// Mkdir is os.Mkdir for a folder of this audience.
func (a Audience) Mkdir(path string) error {
	if err := os.Mkdir(path, a.Mode(0o777)); err != nil {
		return err
	}
	a.grantFolder(path)
	return nil
}

func (a Audience) grantFolder(path string) {
	if dir, err := os.Open(path); err == nil {
		a.Grant(dir)
		_ = dir.Close() // nothing was written
	}
}

// ErrOpenFolder means that a folder is open to other accounts than an audience, and belongs to another user.
var ErrOpenFolder = errors.New("more accounts can read it than can read the data, and only its owner can change that")

// Restrict closes an existing folder to the accounts outside the audience. It opens the folder to none.
func (a Audience) Restrict(dir string) error {
	if !a.restricted {
		return nil
	}
	info, err := os.Stat(dir)
	if err != nil {
		return err
	}
	current := permitted(dir, info, toEnter)
	narrowed := a.Replacing(dir)
	if os.Chmod(dir, info.Mode()&ownerBits) == nil {
		narrowed.grantFolder(dir)
		return nil
	}
	narrowEnough := current.restricted && len(current.groups) == len(narrowed.groups)
	if narrowEnough || platform.CheckSecrets(dir) != nil { // that fails where the mount decides all modes
		return nil
	}
	return fmt.Errorf("%s: %w", platform.Quote(dir), ErrOpenFolder)
}
