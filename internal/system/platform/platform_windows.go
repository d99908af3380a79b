package platform

import (
	"errors"
	"math"
	"os"
	"syscall"

	"golang.org/x/sys/windows"
)

// Lock locks an open file for this process until the file is closed or the process ends. It
// does not wait. On Windows other processes cannot read locked bytes, so it locks one byte
// far beyond the end of the file.
func Lock(f *os.File) error {
	at := &windows.Overlapped{Offset: math.MaxUint32, OffsetHigh: math.MaxInt32}
	err := windows.LockFileEx(windows.Handle(f.Fd()), windows.LOCKFILE_EXCLUSIVE_LOCK|windows.LOCKFILE_FAIL_IMMEDIATELY, 0, 1, 0, at)
	if errors.Is(err, windows.ERROR_LOCK_VIOLATION) || errors.Is(err, windows.ERROR_IO_PENDING) {
		return ErrLocked
	}
	return err
}

// fsyncFolder does nothing: NTFS has a journal for folder entries, and programs cannot flush a
// folder.
func fsyncFolder(string) error { return nil }

// InBackground returns false: a console has no job control.
func InBackground(*os.File) bool { return false }

// Refused reports whether err means that no process listens at an address.
func Refused(err error) bool { return errors.Is(err, windows.WSAECONNREFUSED) }

// InUse reports whether err means that another process listens at an address.
func InUse(err error) bool { return errors.Is(err, windows.WSAEADDRINUSE) }

// ShowEscapes makes a console interpret escape sequences for the cursor and colours. Older
// consoles print them by default.
func ShowEscapes(f *os.File) {
	var mode uint32
	if windows.GetConsoleMode(windows.Handle(f.Fd()), &mode) == nil { // f is a console
		_ = windows.SetConsoleMode(windows.Handle(f.Fd()), mode|windows.ENABLE_VIRTUAL_TERMINAL_PROCESSING) // before Windows 10 there is no such mode
	}
}

// Full reports whether err means that the disk or the user's quota is full.
func Full(err error) bool {
	return errors.Is(err, windows.ERROR_DISK_FULL) || errors.Is(err, windows.ERROR_HANDLE_DISK_FULL) || errors.Is(err, windows.ERROR_DISK_QUOTA_EXCEEDED)
}

// Warnings are the signals by which batch systems announce the end of a job.
var Warnings = []os.Signal{syscall.SIGTERM}
