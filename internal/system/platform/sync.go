package platform

import (
	"errors"
	"fmt"
	"io/fs"
	"sync/atomic"
	"syscall"
)

// SyncFolder makes changes to a folder's entries durable: created, renamed and removed files. It does
// nothing on a file system that cannot sync folders, such as some CIFS, FUSE and virtual machine mounts.
// Use RefusesFolderSync to warn about those. Any other failure is an error.
func SyncFolder(dir string) error {
	err := trySyncFolder(dir)
	if at, is := err.(*fs.PathError); is && at.Op == "open" { // its own message says what is wrong
		return err
	}
	if SyncRefused(err) {
		return nil
	}
	return ExplainSync(err)
}

// RefusesFolderSync reports whether the file system of an existing folder cannot sync folders. A power
// cut can then undo the newest creations and renames of files, although their contents were synced.
func RefusesFolderSync(dir string) bool { return SyncRefused(trySyncFolder(dir)) }

// SyncRefused reports whether the error of an fsync means that the file system does not offer the call,
// not that a write has failed. File systems answer ENOTSUP, EOPNOTSUPP, ENOSYS or EINVAL. Some systems
// answer EBADF for a folder, because a folder cannot be opened for writing.
func SyncRefused(err error) bool {
	return errors.Is(err, errors.ErrUnsupported) || errors.Is(err, syscall.EINVAL) || errors.Is(err, syscall.EBADF)
}

// ExplainSync adds the cause and a remedy to the error of an fsync. It returns nil for nil. A refused
// fsync of a regular file stays an error: a power cut could leave an incomplete file under its final name.
func ExplainSync(err error) error {
	if err == nil || errors.As(err, new(SyncError)) {
		return err
	}
	if at, is := err.(*fs.PathError); is { // callers that drop the path keep the explanation
		return &fs.PathError{Op: at.Op, Path: at.Path, Err: SyncError{at.Err}}
	}
	return SyncError{err}
}

// A SyncError is the failure of an fsync. Its message names the file system as the cause, and has a remedy.
type SyncError struct{ cause error }

func (e SyncError) Unwrap() error { return e.cause }

func (e SyncError) Error() string {
	switch {
	case SyncRefused(e.cause):
		return fmt.Sprintf("%v: the file system refuses to flush files to disk (fsync): use a folder on a local disk", e.cause)
	case Full(e.cause):
		return fmt.Sprintf("%v: the file system is full: free some space", e.cause)
	}
	return fmt.Sprintf("%v: the file system could not flush the data to disk: check the disk or the connection to the share, or use a folder on another disk", e.cause)
}

// folderSyncFaults is nil outside of tests.
var folderSyncFaults atomic.Pointer[func(dir string) error]

// FailFolderSyncs lets a test imitate a file system. Until restore is called, the fsync of a folder
// fails with the error that fault returns for it, unless that is nil.
func FailFolderSyncs(fault func(dir string) error) (restore func()) {
	folderSyncFaults.Store(&fault)
	return func() { folderSyncFaults.Store(nil) }
}

func trySyncFolder(dir string) error {
	if fault := folderSyncFaults.Load(); fault != nil {
		if err := (*fault)(dir); err != nil {
			return &fs.PathError{Op: "sync", Path: dir, Err: err}
		}
	}
	return fsyncFolder(dir)
}
