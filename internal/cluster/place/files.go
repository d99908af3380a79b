package place

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"time"

	"convoy/internal/system/objects"
)

// fileReader reads the files at a dataset location, from a folder or from S3. File names are relative to
// the location, and use forward slashes.
type fileReader interface {
	readFile(ctx context.Context, name string, limit int64) ([]byte, error)
	readAt(ctx context.Context, name string, p []byte, offset int64) error
	// displayPath returns the full path or S3 address of a file, for error messages.
	displayPath(name string) string
}

// restoreFileAdvice is appended to errors about a dataset file that is missing or was modified.
const restoreFileAdvice = "restore it, or give the data set again from another place"

var errFileMissing = errors.New("is missing")

func missingFileError(path string) error {
	return fmt.Errorf("%s %w: %s", path, errFileMissing, restoreFileAdvice)
}

func changedFileError(path string) error {
	return fmt.Errorf("%s has changed since the import: %s", path, restoreFileAdvice)
}

// folderReader is the fileReader for a dataset in the folder relativeDir below allowedRoot. It opens files
// through os.Root, so no symbolic link can lead outside allowedRoot.
type folderReader struct{ allowedRoot, relativeDir string }

func (f folderReader) displayPath(name string) string {
	return filepath.Join(f.allowedRoot, f.relativeDir, name)
}

func (f folderReader) readFile(_ context.Context, name string, limit int64) (b []byte, err error) {
	err = f.withFile(name, func(file *os.File, size int64) error {
		if size > limit {
			return io.EOF
		}
		b = make([]byte, size)
		_, err := file.ReadAt(b, 0)
		return err
	})
	return b, err
}

func (f folderReader) readAt(_ context.Context, name string, p []byte, offset int64) error {
	return f.withFile(name, func(file *os.File, _ int64) error {
		_, err := file.ReadAt(p, offset)
		return err
	})
}

// withFile opens the named regular file, calls use with it, and closes it again. If use returns io.EOF, the
// file is reported as modified, because it has the wrong size. No descriptor stays open between reads, so
// the file system can be remounted.
func (f folderReader) withFile(name string, use func(file *os.File, size int64) error) (err error) {
	defer func() { err = explainFileError(f.displayPath(name), err) }()
	root, err := os.OpenRoot(f.allowedRoot)
	if err != nil {
		return err
	}
	file, err := root.OpenFile(filepath.Join(f.relativeDir, name), os.O_RDONLY|syscall.O_NONBLOCK, 0) // without O_NONBLOCK, opening a named pipe would block
	_ = root.Close()                                                                                  // the folder was only read, so a close error is harmless
	if _, ofSystem := errors.AsType[syscall.Errno](err); err != nil && !ofSystem {
		return ErrOutsideAllowlist // the path escapes the root; package os does not export that error
	} else if err != nil {
		return err
	}
	defer func() { _ = file.Close() }()
	info, err := file.Stat()
	if err != nil {
		return err
	}
	if !info.Mode().IsRegular() {
		return fs.ErrNotExist
	}
	return use(file, info.Size())
}

func explainFileError(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrOutsideAllowlist):
		return fmt.Errorf("a symbolic link on the way to %s leads %w, or is absolute", path, ErrOutsideAllowlist)
	case errors.Is(err, fs.ErrNotExist):
		return missingFileError(path)
	case errors.Is(err, io.EOF):
		return changedFileError(path)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s may not be read by this process's user: change its permissions", path)
	}
	if at, is := errors.AsType[*fs.PathError](err); is {
		err = at.Err
	}
	return fmt.Errorf("read %s: %w: check its file system", path, err)
}

// s3Reader is the fileReader for a dataset that is stored under an S3 prefix.
type s3Reader struct {
	prefix   objects.Address
	s3Client *s3ClientCache
}

func (r s3Reader) displayPath(name string) string { return r.prefix.Join(name).String() }

func (r s3Reader) readFile(ctx context.Context, name string, limit int64) (content []byte, err error) {
	err = r.withClient(ctx, name, func(c *objects.Client) (err error) {
		content, err = c.Read(ctx, r.prefix.Join(name), limit)
		return err
	})
	return content, err
}

func (r s3Reader) readAt(ctx context.Context, name string, p []byte, offset int64) error {
	return r.withClient(ctx, name, func(c *objects.Client) error {
		_, err := c.ReadAt(ctx, objects.Object{Address: r.prefix.Join(name)}, p, offset)
		return err
	})
}

func (r s3Reader) withClient(ctx context.Context, name string, use func(*objects.Client) error) error {
	c, err := r.s3Client.client(ctx)
	if err != nil {
		return err
	}
	switch err = use(c); {
	case errors.Is(err, objects.ErrNoObject):
		return missingFileError(r.displayPath(name))
	case errors.Is(err, objects.ErrChanged):
		return changedFileError(r.displayPath(name))
	case errors.Is(err, objects.ErrCredentials):
		r.s3Client.discardClientUnlessRecent()
		fallthrough
	case errors.Is(err, objects.ErrNoBucket), errors.Is(err, objects.ErrUnreachable):
		return locationWideError{err, strings.Replace(err.Error(), r.displayPath(name), r.prefix.String(), 1)}
	}
	return err
}

// locationWideError is an S3 error that affects every object at a dataset location, such as rejected
// credentials. Its message names the location instead of one object, so that all failed reads report the
// same text.
type locationWideError struct {
	err     error
	message string
}

func (e locationWideError) Error() string { return e.message }
func (e locationWideError) Unwrap() error { return e.err }

// minS3ClientLifetime is how long an S3 client is kept even if its credentials are rejected. Without this
// minimum, every failed read would load the credentials again. A longer time delays the use of corrected
// credentials.
const minS3ClientLifetime = 5 * time.Second

// s3ClientCache creates an S3 client on first use, and shares it among all reads. It replaces the client
// after S3 has rejected its credentials, so a corrected AWS profile takes effect without a restart. mu
// guards the other fields.
type s3ClientCache struct {
	mu           sync.Mutex
	cachedClient *objects.Client
	createdAt    time.Time
}

func (c *s3ClientCache) client(ctx context.Context) (_ *objects.Client, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.cachedClient == nil {
		// The client gives up quickly, because the callers retry, and meanwhile tell the user why the job is
		// waiting.
		c.cachedClient, err = objects.New(ctx, objects.Config{Patience: time.Second, Stall: 10 * time.Second})
		c.createdAt = time.Now()
	}
	return c.cachedClient, err
}

func (c *s3ClientCache) discardClientUnlessRecent() {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.createdAt) > minS3ClientLifetime {
		c.cachedClient = nil
	}
}
