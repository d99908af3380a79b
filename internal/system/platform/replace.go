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
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err == nil {
		err = robustio.Rename(f.Name(), path)
	}
	if err != nil {
		return errors.Join(err, os.Remove(f.Name()))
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
