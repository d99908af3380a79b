// Package platform hides differences between Linux, macOS and Windows: locking or replacing a file,
// syncing a folder, recognising refused connections, ports in use and full disks, quoting
// commands for the shell, CPU priority, and escape sequences on a terminal.
package platform

import (
	"context"
	"errors"
	"os"
	"time"

	"convoy/internal/system/sleep"
)

// ErrLocked means that another process has locked the file.
var ErrLocked = errors.New("locked by another process")

// AwaitLock is Lock, but waits while another process has locked the file. It returns ErrLocked only if ctx
// ends first. Any other error means that the file system has no locks.
func AwaitLock(ctx context.Context, f *os.File) error {
	for pause := time.Millisecond; ; pause = min(2*pause, 10*time.Millisecond) {
		if err := Lock(f); !errors.Is(err, ErrLocked) || !sleep.For(ctx, pause) {
			return err
		}
	}
}
