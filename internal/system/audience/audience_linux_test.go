package audience

import (
	"encoding/binary"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"reflect"
	"syscall"
	"testing"

	"golang.org/x/sys/unix"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// project enters a private folder with the public data set home/photos/cat/1.png, and an empty folder out.
func project(t *testing.T) {
	t.Helper()
	before := syscall.Umask(0o022)
	t.Cleanup(func() { syscall.Umask(before) })
	dir := t.TempDir()
	must(t, os.Chmod(dir, 0o700))
	t.Chdir(dir)
	must(t, errors.Join(os.MkdirAll("home/photos/cat", 0o777), os.Mkdir("out", 0o777), os.WriteFile("home/photos/cat/1.png", []byte("1"), 0o666)))
}

func wantMode(t *testing.T, path string, want fs.FileMode) {
	t.Helper()
	info, err := os.Stat(path)
	if must(t, err); info.Mode()&^fs.ModeDir != want {
		t.Errorf("%s has mode %v, want %v", path, info.Mode(), want)
	}
}

func ownGroup() Audience { return Audience{restricted: true, groups: []int{os.Getegid()}} }

func TestFor(t *testing.T) {
	chmod := func(path string, mode fs.FileMode) func() error { return func() error { return os.Chmod(path, mode) } }
	for name, c := range map[string]struct {
		change func() error
		more   string
		want   Audience
	}{
		"a private folder above both": {func() error { return nil }, "", Everyone},
		"a private folder above":      {chmod("home", 0o700), "", Owner},
		"a folder above to pass":      {chmod("home", 0o711), "", Everyone},
		"a folder without a listing":  {chmod("home/photos", 0o711), "", Owner},
		"a private subfolder":         {chmod("home/photos/cat", 0o700), "", Owner},
		"a private file":              {chmod("home/photos/cat/1.png", 0o600), "", Owner},
		"all but the group":           {chmod("home/photos/cat/1.png", 0o604), "", Owner},
		"a group's folder":            {chmod("home", 0o750), "", ownGroup()},
		"a group's file":              {chmod("home/photos/cat/1.png", 0o640), "", ownGroup()},
		"a private hidden file":       {func() error { return os.WriteFile("home/photos/.DS_Store", nil, 0o600) }, "", Everyone},
		"a private table":             {func() error { return os.WriteFile("labels.csv", nil, 0o600) }, "labels.csv", Owner},
		"S3":                          {func() error { return nil }, "s3://bucket/photos", Owner},
		"a cluster":                   {func() error { return nil }, Unknown, Owner},
		"a cycle and a broken link": {func() error {
			return errors.Join(os.Symlink("..", "home/photos/cat/up"), os.Symlink("gone", "home/photos/cat/2.png"))
		}, "", Everyone},
		"a link into a private folder": {func() error {
			return errors.Join(os.Mkdir("vault", 0o700), os.WriteFile("vault/2.png", nil, 0o666), os.Symlink("../../../vault/2.png", "home/photos/cat/2.png"))
		}, "", Owner},
	} {
		t.Run(name, func(t *testing.T) {
			project(t)
			must(t, c.change())
			if got := For("out/new/run", "home/photos", c.more); !reflect.DeepEqual(got, c.want) {
				t.Errorf("got %+v, want %+v", got, c.want)
			}
		})
	}
}

func TestTwoGroupsLeaveTheOwner(t *testing.T) {
	if got := ownGroup().And(Audience{restricted: true, groups: []int{os.Getegid() + 1}}); !got.IsOwner() {
		t.Errorf("got %+v", got)
	}
}

func TestCreation(t *testing.T) {
	for name, c := range map[string]struct {
		a                   Audience
		umask               int
		file, folder, again fs.FileMode // again replaces a file of mode 0o640
	}{
		"everyone":           {Everyone, 0o002, 0o664, 0o775, 0o640},
		"a group":            {ownGroup(), 0o002, 0o660, 0o770 | fs.ModeSetgid, 0o640},
		"a group, umask 027": {ownGroup(), 0o027, 0o640, 0o750 | fs.ModeSetgid, 0o640},
		"a group, umask 077": {ownGroup(), 0o077, 0o600, 0o700, 0o600},
		"the owner":          {Owner, 0o002, 0o600, 0o700, 0o600},
	} {
		t.Run(name, func(t *testing.T) {
			project(t)
			must(t, os.WriteFile("old", []byte("old"), 0o640))
			syscall.Umask(c.umask)
			must(t, c.a.Replace("file", func(f *os.File) error {
				wantMode(t, f.Name(), c.file) // before it has any content
				return nil
			}))
			must(t, errors.Join(c.a.Mkdir("folder"), c.a.Replacing("old").Replace("old", func(*os.File) error { return nil })))
			wantMode(t, "folder", c.folder)
			wantMode(t, "old", c.again)
		})
	}
}

func TestRestrictNeverWidens(t *testing.T) {
	project(t)
	for _, c := range []struct {
		a            Audience
		before, want fs.FileMode
	}{{Everyone, 0o750, 0o750}, {Owner, 0o755, 0o700}, {ownGroup(), 0o755, 0o750 | fs.ModeSetgid}, {ownGroup(), 0o700, 0o700}} {
		must(t, errors.Join(os.Chmod("out", c.before), c.a.Restrict("out")))
		wantMode(t, "out", c.want)
	}
}

// setACL gives a path the entries for its owner, a named user, its group, a named group, the mask and others.
func setACL(t *testing.T, path, attribute string, user, owningGroup, group, others uint16) {
	t.Helper()
	const tagOwner, tagMask, tagOthers, id = 0x01, 0x10, 0x20, 4242
	acl := binary.LittleEndian.AppendUint32(nil, 2)
	for _, e := range [][2]uint16{{tagOwner, 7}, {tagUser, user}, {tagOwningGroup, owningGroup}, {tagGroup, group}, {tagMask, 7}, {tagOthers, others}} {
		acl = binary.LittleEndian.AppendUint32(binary.LittleEndian.AppendUint16(binary.LittleEndian.AppendUint16(acl, e[0]), e[1]), id)
	}
	if err := unix.Setxattr(path, attribute, acl, 0); err != nil {
		t.Skip("no ACLs here:", err)
	}
}

func TestACLs(t *testing.T) {
	project(t)
	for _, c := range []struct {
		user, owningGroup, group, others uint16
		want                             Audience
	}{
		{5, 0, 0, 0, Owner}, // although the mode shows the mask as the group's permissions
		{0, 5, 5, 5, Owner},
		{5, 0, 5, 0, Audience{restricted: true, groups: []int{4242}}},
		{5, 5, 0, 5, ownGroup()},
		{5, 5, 5, 5, Everyone},
	} {
		setACL(t, "home/photos", accessACL, c.user, c.owningGroup, c.group, c.others)
		if got := For("out/run", "home/photos"); !reflect.DeepEqual(got, c.want) {
			t.Errorf("%+v: got %+v", c, got)
		}
	}
	setACL(t, "out", defaultACL, 7, 7, 7, 7)
	must(t, errors.Join(ownGroup().Mkdir("out/group"), Owner.Mkdir("out/owner")))
	wantMode(t, filepath.Join("out", "owner"), 0o700)
	wantMode(t, filepath.Join("out", "group"), 0o750|fs.ModeSetgid)
	if entries := readACL("out/group", 0); entries != nil {
		t.Errorf("the folder has inherited %v", entries)
	}
}

func TestCovers(t *testing.T) {
	t.Setenv("GOTMPDIR", "/tmp") // the parent of t.TempDir must be open to other accounts
	project(t)
	if !Owner.Covers("out") {
		t.Error("a private folder above does not count")
	}
	must(t, errors.Join(os.Chmod(".", 0o755), os.Chmod("..", 0o755)))
	for mode, want := range map[fs.FileMode][3]bool{0o700: {true, true, true}, 0o711: {true, true, true}, 0o750: {false, true, true}, 0o755: {false, false, true}} {
		must(t, os.Chmod("out", mode))
		if got := [3]bool{Owner.Covers("out"), ownGroup().Covers("out"), Everyone.Covers("out")}; got != want {
			t.Errorf("the owner, its group and everyone cover a folder of mode %v: %v, want %v", mode, got, want)
		}
	}
}
