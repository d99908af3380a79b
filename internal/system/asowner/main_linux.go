// Command asowner runs a program as the owner of the working directory: asowner PROGRAM ARG….
//
// It is the entry point of Compose's client, which starts as root in a folder of the host. Files
// that the program writes there then belong to the host's user, whose ID Compose does not know. The
// program keeps one capability, CAP_DAC_OVERRIDE, to read its key and private data, and to write
// its cache. With rootless Docker the host's user is root in the container, and stays so.
package main

import (
	"errors"
	"fmt"
	"os"
	"runtime"
	"syscall"

	"golang.org/x/sys/unix"
)

func main() {
	fmt.Fprintln(os.Stderr, "asowner:", run(os.Args[1:]))
	os.Exit(1)
}

// run returns only if it fails.
func run(command []string) error {
	if len(command) == 0 {
		return errors.New("usage: asowner PROGRAM ARG…")
	}
	var dir unix.Stat_t
	if err := unix.Stat(".", &dir); err != nil {
		return fmt.Errorf("working directory: %w", err)
	}
	runtime.LockOSThread() // capabilities belong to a thread
	if os.Getuid() == 0 {  // not with `docker run --user`
		if err := become(int(dir.Uid), int(dir.Gid)); err != nil {
			return fmt.Errorf("become user %d: %w", dir.Uid, err)
		}
	}
	return fmt.Errorf("%s: %w", command[0], syscall.Exec(command[0], command, os.Environ()))
}

// become changes the user. It makes CAP_DAC_OVERRIDE an ambient capability, which survives exec;
// see capabilities(7).
func become(uid, gid int) error {
	if err := errors.Join(
		unix.Prctl(unix.PR_SET_KEEPCAPS, 1, 0, 0, 0), syscall.Setgroups(nil), syscall.Setgid(gid), syscall.Setuid(uid),
	); err != nil {
		return err
	}
	const kept = 1 << unix.CAP_DAC_OVERRIDE
	sets := [2]unix.CapUserData{{Effective: kept, Permitted: kept, Inheritable: kept}}
	if err := unix.Capset(&unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}, &sets[0]); err != nil {
		return err
	}
	return unix.Prctl(unix.PR_CAP_AMBIENT, unix.PR_CAP_AMBIENT_RAISE, unix.CAP_DAC_OVERRIDE, 0, 0)
}
