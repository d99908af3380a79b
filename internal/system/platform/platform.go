// Package platform hides differences between Linux, macOS and Windows: locking or replacing a file,
// syncing a folder, recognising refused connections, ports in use and full disks, quoting
// commands for the shell, CPU priority, and escape sequences on a terminal.
package platform

import "errors"

// ErrLocked means that another process has locked the file.
var ErrLocked = errors.New("locked by another process")
