package platform

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/system/failure"
)

// TempPrefix begins the name of a file that is not complete. A crash may leave one behind.
const TempPrefix = ".temp-"

// CreateError means that a folder is missing or takes no new file.
type CreateError struct{ error }

func (e CreateError) Unwrap() error { return e.error }

// Replace creates or replaces a file with what fill writes. After an error or a crash the file is
// old or new, never partial. Call SyncFolder too if the new one must survive a power cut.
//
// The umask narrows mode, so outputs take 0o666. The file is created with its mode, because some
// shares refuse chmod.
func Replace(path string, mode fs.FileMode, fill func(*os.File) error) error {
	temp := filepath.Join(filepath.Dir(path), TempPrefix+rand.Text()[:12])
	f, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_EXCL, mode)
	if err != nil {
		return CreateError{&fs.PathError{Op: "create", Path: path, Err: errors.Unwrap(err)}}
	}
	return Commit(f, temp, fill(f), func() error { return robustio.Rename(temp, path) })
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
		err = ExplainSync(f.Sync())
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

// WriteSecret is WriteFile for a key. It writes nothing to a file system that would let other users
// read or change the file, such as a share that gives all files one mode.
func WriteSecret(path string, content []byte) error {
	return Replace(path, 0o600, func(f *os.File) error {
		_ = f.Chmod(0o600) // some shares ignore only the mode of a new file; the check decides
		return writeIfPrivate(f, path, content)
	})
}

// CheckSecrets returns the error that WriteSecret would give in a folder. It leaves no file there.
func CheckSecrets(dir string) error {
	probe := filepath.Join(dir, TempPrefix+rand.Text())
	if err := WriteSecret(probe, nil); err != nil {
		return err
	}
	return robustio.RemoveAll(probe)
}

func writeIfPrivate(f *os.File, path string, content []byte) error {
	info, err := f.Stat()
	if err != nil {
		return err
	}
	if mode := info.Mode().Perm(); mode&0o066 != 0 && runtime.GOOS != "windows" { // its rights are not in the mode
		return failure.Usagef("keys in %s would be open to other users, because its file system enforces mode %04o: "+
			"use a folder on a local disk or NFS, or mount the share with a private mode, such as file_mode=0600", Quote(filepath.Dir(path)), uint32(mode))
	}
	_, err = f.Write(content)
	return err
}
