//go:build unix

package host

import "syscall"

// PrivateFiles makes all new files and folders of this process readable only by its user.
func PrivateFiles() { syscall.Umask(others) }
