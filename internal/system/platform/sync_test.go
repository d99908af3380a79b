package platform

import (
	"errors"
	"io/fs"
	"strings"
	"syscall"
	"testing"
)

func TestOnlyARefusedFolderSyncIsTolerated(t *testing.T) {
	dir := t.TempDir()
	if RefusesFolderSync(dir) {
		t.Skip("the temporary folder is on such a file system")
	}
	for answer, remedy := range map[syscall.Errno]string{
		syscall.EINVAL: "", syscall.ENOTSUP: "", syscall.ENOSYS: "", syscall.EBADF: "",
		syscall.EIO: "check the disk",
	} {
		restore := FailFolderSyncs(func(string) error { return answer })
		refuses, err := RefusesFolderSync(dir), SyncFolder(dir)
		restore()
		tolerated := remedy == ""
		if refuses != tolerated || (err == nil) != tolerated {
			t.Errorf("%v: refuses %t, and the error is %v", answer, refuses, err)
		} else if err != nil && (!errors.Is(err, answer) || !strings.Contains(err.Error(), remedy)) {
			t.Errorf("%v: got %q, want the remedy %q", answer, err, remedy)
		}
	}
}

// unsyncedFile is on a file system that refuses the fsync of regular files.
type unsyncedFile struct{}

func (unsyncedFile) Sync() error  { return &fs.PathError{Op: "sync", Path: "a", Err: syscall.EINVAL} }
func (unsyncedFile) Close() error { return nil }

func TestRefusedSyncOfAFileIsAnError(t *testing.T) {
	err := Commit(unsyncedFile{}, t.TempDir(), nil, func() error {
		t.Error("the file gets its final name")
		return nil
	})
	const want = "sync a: invalid argument: the file system refuses to flush files to disk (fsync): use a folder on a local disk"
	if err := ExplainSync(err); err == nil || err.Error() != want { // a second explanation adds nothing
		t.Errorf("got %v, want %s", err, want)
	}
	if !errors.As(err, new(SyncError)) {
		t.Errorf("Commit does not explain %v", err)
	}
}
