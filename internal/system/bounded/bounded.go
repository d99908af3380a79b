// Package bounded reads whole files and streams into memory, up to a limit. A user can name any file by mistake,
// such as an archive of many gigabytes or /dev/zero in place of a job file. So the product reads files through this
// package instead of os.ReadFile and io.ReadAll, and test/archtest checks that.
package bounded

import (
	"bytes"
	"fmt"
	"io"
	"io/fs"
	"os"

	"convoy/internal/system/host"
)

// Small is the limit in bytes for a file that has a few lines, such as a token, a checksum or a configuration.
const Small = 1 << 20

// Large returns the limit in bytes for a file that grows with a data set or a job, and so has no fixed limit.
// It is half of the memory, which leaves room for decoding the file.
func Large() int64 { return host.Memory() / 2 }

// TooLargeError says that a file or a stream exceeds its limit.
type TooLargeError struct {
	Size  int64 // 0 for a stream, which is not read to its end
	Limit int64
}

func (e *TooLargeError) Error() string {
	if e.Size == 0 {
		return "it has more than the limit of " + host.Bytes(e.Limit)
	}
	size, limit := host.BytesApart(e.Size, e.Limit)
	return fmt.Sprintf("it has %s, and the limit is %s", size, limit)
}

// ReadFile is os.ReadFile for a file of at most limit bytes. It refuses a larger regular file without reading it,
// and stops reading a pipe or a device at the limit. The error is then an fs.PathError around a TooLargeError.
func ReadFile(path string, limit int64) ([]byte, error) {
	file, err := os.Open(path)
	if err != nil {
		return nil, err
	}
	return readAndClose(file, path, limit)
}

// ReadFS is ReadFile for a file system.
func ReadFS(files fs.FS, path string, limit int64) ([]byte, error) {
	file, err := files.Open(path)
	if err != nil {
		return nil, err
	}
	return readAndClose(file, path, limit)
}

func readAndClose(file fs.File, path string, limit int64) ([]byte, error) {
	defer func() { _ = file.Close() }() // only read
	var size int64
	if info, err := file.Stat(); err == nil && info.Mode().IsRegular() {
		size = info.Size()
	}
	content, err := read(file, size, limit)
	if tooLarge, is := err.(*TooLargeError); is {
		err = &fs.PathError{Op: "read", Path: path, Err: tooLarge}
	}
	return content, err
}

// ReadAll is io.ReadAll for a stream of at most limit bytes. It returns a TooLargeError for a longer one.
func ReadAll(r io.Reader, limit int64) ([]byte, error) { return read(r, 0, limit) }

// read reads r to its end. size is the expected number of bytes, or 0 if that is unknown. A file may grow meanwhile.
func read(r io.Reader, size, limit int64) ([]byte, error) {
	if size > limit {
		return nil, &TooLargeError{size, limit}
	}
	content := bytes.NewBuffer(make([]byte, 0, size+bytes.MinRead)) // so finding the end needs no second allocation
	if _, err := content.ReadFrom(io.LimitReader(r, limit+1)); err != nil {
		return nil, err
	}
	if int64(content.Len()) > limit {
		return nil, &TooLargeError{Limit: limit}
	}
	return content.Bytes(), nil
}
