//go:build unix

package platform

import (
	"cmp"
	"errors"
	"os"
	"syscall"

	"golang.org/x/sys/unix"
)

// Lock locks an open file for this process until the file is closed or the process ends. It
// does not wait.
func Lock(f *os.File) error {
	err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB)
	if errors.Is(err, syscall.EWOULDBLOCK) {
		return ErrLocked
	}
	return err
}

func fsyncFolder(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return cmp.Or(f.Sync(), f.Close())
}

// Refused reports whether err means that no process listens at an address.
func Refused(err error) bool { return errors.Is(err, syscall.ECONNREFUSED) }

// InUse reports whether err means that another process listens at an address.
func InUse(err error) bool { return errors.Is(err, syscall.EADDRINUSE) }

// ShowEscapes does nothing: terminals interpret escape sequences.
func ShowEscapes(*os.File) {}

// InBackground reports whether job control has given this process's terminal to another process group.
// Reading from it would then stop the process.
func InBackground(terminal *os.File) bool {
	foreground, err := unix.IoctlGetInt(int(terminal.Fd()), unix.TIOCGPGRP) // fails for the terminals of others
	own, _ := unix.Getpgid(0)
	return err == nil && foreground != own
}

// Full reports whether err means that the disk or the user's quota is full.
func Full(err error) bool { return errors.Is(err, syscall.ENOSPC) || errors.Is(err, syscall.EDQUOT) }

// Warnings are the signals by which batch systems announce the end of a job.
var Warnings = []os.Signal{syscall.SIGTERM, syscall.SIGUSR1, syscall.SIGUSR2}
