package outfile

import (
	"errors"
	"io"
	"io/fs"
	"math"
	"os"

	"github.com/spf13/cobra"
	"golang.org/x/term"

	"convoy/internal/system/failure"
	"convoy/internal/system/platform"
	"convoy/internal/text/layout"
)

// IsStream reports whether path is c's standard output, a pipe or a device such as /dev/null. The
// name of a stream says nothing about the format.
func IsStream(c *cobra.Command, path string) bool {
	return stdoutAt(c, path) != nil || isPipeOrDevice(path)
}

func isPipeOrDevice(path string) bool {
	info, err := os.Stat(path)
	return err == nil && info.Mode()&(fs.ModeNamedPipe|fs.ModeCharDevice) != 0
}

// stdoutAt returns c's standard output if path names it. If that is a file, replacing it would
// leave the shell with the old one.
func stdoutAt(c *cobra.Command, path string) *os.File {
	stdout, ok := layout.Raw(c.OutOrStdout()).(*os.File)
	if !ok || path == os.DevNull {
		return nil
	}
	if info, err := stdout.Stat(); err == nil && isAmong(info, []string{path}) {
		return stdout
	}
	return nil
}

func (f *File) claimStream(c *cobra.Command) error {
	if f.stdout == nil {
		return nil
	}
	if term.IsTerminal(int(f.stdout.Fd())) {
		return failure.Usagef("%s is a terminal: name a file, or redirect the output", platform.Quote(f.Path))
	}
	c.SetOut(c.ErrOrStderr())
	return nil
}

func (f *File) fillStream(fill func(*os.File) error) (err error) {
	whole, err := os.CreateTemp("", "convoy-output-")
	if err != nil {
		return failure.Usagef("%w: set TMPDIR to a folder that can be written, or name a regular file", err)
	}
	// Where an open file can be removed, a reader that closes the pipe leaves nothing behind.
	removed := os.Remove(whole.Name()) == nil
	defer func() {
		err = errors.Join(err, whole.Close())
		if !removed {
			err = errors.Join(err, os.Remove(whole.Name()))
		}
	}()
	if err := fill(whole); err != nil {
		return err
	}
	to := f.stdout
	if to == nil {
		if to, err = os.OpenFile(f.Path, os.O_WRONLY, 0); err != nil {
			return f.unwritable(err)
		}
		defer func() { err = errors.Join(err, to.Close()) }()
	} else if info, err := to.Stat(); err == nil && info.Mode().IsRegular() && f.kind.private {
		_ = to.Chmod(0o600) // the shell has made the file, and some mounts have no modes
	}
	if _, err := io.Copy(to, io.NewSectionReader(whole, 0, math.MaxInt64)); err != nil {
		return f.unwritable(err)
	}
	return nil
}
