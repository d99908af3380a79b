package failpoint

import (
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"sync/atomic"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/system/platform"
)

// Operation is a disk operation that can fail.
type Operation string

// These are the operations that change a disk.
const (
	Create Operation = "create"
	Write  Operation = "write"
	Sync   Operation = "sync"
	Rename Operation = "rename"
)

// faults decides which operations fail. If it is nil, none fails on purpose.
var faults atomic.Pointer[func(Operation, string) error]

// FailDisk lets a test make disk operations fail. Until restore is called, f
// decides which operations on which files fail.
func FailDisk(f func(do Operation, path string) error) (restore func()) {
	faults.Store(&f)
	return func() { faults.Store(nil) }
}

// Disk returns the error with which an operation must fail, or nil to execute
// it. Outside of tests it costs one atomic load.
func Disk(do Operation, path string) error {
	if f := faults.Load(); f != nil {
		return (*f)(do, path)
	}
	return nil
}

// File is an open file on which FailDisk can make operations fail. A write that
// fails writes half of its data, as on a disk that becomes full.
type File struct{ *os.File }

func (f File) Write(b []byte) (int, error) { return Half(f.Name(), b, f.File.Write) }

// WriteAt writes at an offset.
func (f File) WriteAt(b []byte, at int64) (int, error) {
	return Half(f.Name(), b, func(b []byte) (int, error) { return f.File.WriteAt(b, at) })
}

// Half calls write with b. If the disk must fail, it writes only half of b.
func Half(path string, b []byte, write func([]byte) (int, error)) (int, error) {
	if err := Disk(Write, path); err != nil {
		n, _ := write(b[:len(b)/2]) // the injected error is returned instead
		return n, err
	}
	return write(b)
}

// Sync flushes written data to the disk.
func (f File) Sync() error {
	if err := Disk(Sync, f.Name()); err != nil {
		return err
	}
	return platform.ExplainSync(f.File.Sync())
}

// SyncFolder flushes a folder's entries to the disk.
func SyncFolder(dir string) error {
	if err := Disk(Sync, dir); err != nil {
		return err
	}
	return platform.SyncFolder(dir)
}

// A Replacement is a durable platform.Replace whose operations FailDisk can make fail.
type Replacement struct {
	Suffix        string      // makes the name of the temporary file, which is overwritten if it exists
	Mode          fs.FileMode // before the umask
	Before, After Point       // are passed around the renaming; they may be ""
}

// Write creates or replaces a file with what fill writes.
func (r Replacement) Write(path string, fill func(io.Writer) error) error {
	temp := path + r.Suffix
	if err := Disk(Create, temp); err != nil {
		return err
	}
	opened, err := os.OpenFile(temp, os.O_RDWR|os.O_CREATE|os.O_TRUNC, r.Mode)
	if err != nil {
		return err
	}
	f := File{opened}
	err = platform.Commit(f, temp, fill(f), func() error {
		Pass(r.Before)
		if err := Disk(Rename, path); err != nil {
			return err
		}
		return robustio.Rename(temp, path) // retries while a virus scanner on Windows has one of them open
	})
	if err != nil {
		return err
	}
	Pass(r.After)
	return SyncFolder(filepath.Dir(path))
}
