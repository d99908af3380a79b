package platform

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"

	"github.com/rogpeppe/go-internal/robustio"
)

// TempPrefix begins the name of a file that is not complete. A crash may leave one behind.
const TempPrefix = ".temp-"

// CreateError means that a folder is missing or takes no new file.
type CreateError struct{ error }

func (e CreateError) Unwrap() error { return e.error }

// Replace creates or replaces a file with what fill writes. After an error or a crash the file is
// old or new, never partial. Call SyncFolder too if the new one must survive a power cut.
func Replace(path string, mode fs.FileMode, fill func(*os.File) error) error {
	f, err := os.CreateTemp(filepath.Dir(path), TempPrefix+"*")
	if err != nil {
		return CreateError{&fs.PathError{Op: "create", Path: path, Err: errors.Unwrap(err)}}
	}
	if err = fill(f); err == nil && mode != 0o600 { // it has that mode, and some mounts refuse Chmod
		err = f.Chmod(mode)
	}
	return Commit(f, f.Name(), err, func() error { return robustio.Rename(f.Name(), path) })
}

// A TempFile is open, and does not have its final name yet.
type TempFile interface {
	Sync() error
	Close() error
}

// Commit ends the atomic replacement of a file: it syncs and closes f, whose path is temp, and
// then calls rename. err is the result of writing f. After any error Commit removes f.
func Commit(f TempFile, temp string, err error, rename func() error) error {
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = rename()
	}
	if err != nil {
		return errors.Join(err, os.RemoveAll(temp))
	}
	return nil
}

// WriteFile is Replace for content in memory.
func WriteFile(path string, content []byte, mode fs.FileMode) error {
	return Replace(path, mode, func(f *os.File) error {
		_, err := f.Write(content)
		return err
	})
}
