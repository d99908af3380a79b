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

// files reads the files of a place. Their names have slashes.
type files interface {
	read(ctx context.Context, name string, limit int64) ([]byte, error)
	readAt(ctx context.Context, name string, p []byte, offset int64) error
	// path names a file in messages.
	path(name string) string
}

const remedy = "restore it, or give the data set again from another place"

var errMissing = errors.New("is missing")

func missing(path string) error { return fmt.Errorf("%s %w: %s", path, errMissing, remedy) }

func changed(path string) error {
	return fmt.Errorf("%s has changed since the import: %s", path, remedy)
}

// folder is a folder below an allowed one, which no symbolic link can leave.
type folder struct{ root, below string }

func (f folder) path(name string) string { return filepath.Join(f.root, f.below, name) }

func (f folder) read(_ context.Context, name string, limit int64) (b []byte, err error) {
	err = f.with(name, func(file *os.File, size int64) error {
		if size > limit {
			return io.EOF
		}
		b = make([]byte, size)
		_, err := file.ReadAt(b, 0)
		return err
	})
	return b, err
}

func (f folder) readAt(_ context.Context, name string, p []byte, offset int64) error {
	return f.with(name, func(file *os.File, _ int64) error {
		_, err := file.ReadAt(p, offset)
		return err
	})
}

// with calls use with a regular file. io.EOF from use means that the file has the wrong size. Nothing
// stays open, so the file system may be mounted again.
func (f folder) with(name string, use func(file *os.File, size int64) error) (err error) {
	defer func() { err = explain(f.path(name), err) }()
	root, err := os.OpenRoot(f.root)
	if err != nil {
		return err
	}
	file, err := root.OpenFile(filepath.Join(f.below, name), os.O_RDONLY|syscall.O_NONBLOCK, 0) // a pipe would wait
	_ = root.Close()                                                                            // only read
	if _, ofSystem := errors.AsType[syscall.Errno](err); err != nil && !ofSystem {
		return ErrOutside // package os does not export its error for this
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

func explain(path string, err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, ErrOutside):
		return fmt.Errorf("a symbolic link on the way to %s leads %w, or is absolute", path, ErrOutside)
	case errors.Is(err, fs.ErrNotExist):
		return missing(path)
	case errors.Is(err, io.EOF):
		return changed(path)
	case errors.Is(err, fs.ErrPermission):
		return fmt.Errorf("%s may not be read by this process's user: change its permissions", path)
	}
	if at, is := errors.AsType[*fs.PathError](err); is {
		err = at.Err
	}
	return fmt.Errorf("read %s: %w: check its file system", path, err)
}

// bucket is a folder of objects.
type bucket struct {
	at objects.Address
	s3 *connection
}

func (b bucket) path(name string) string { return b.at.Join(name).String() }

func (b bucket) read(ctx context.Context, name string, limit int64) (content []byte, err error) {
	err = b.with(ctx, name, func(c *objects.Client) (err error) {
		content, err = c.Read(ctx, b.at.Join(name), limit)
		return err
	})
	return content, err
}

func (b bucket) readAt(ctx context.Context, name string, p []byte, offset int64) error {
	return b.with(ctx, name, func(c *objects.Client) error {
		_, err := c.ReadAt(ctx, objects.Object{Address: b.at.Join(name)}, p, offset)
		return err
	})
}

func (b bucket) with(ctx context.Context, name string, use func(*objects.Client) error) error {
	c, err := b.s3.client(ctx)
	if err != nil {
		return err
	}
	switch err = use(c); {
	case errors.Is(err, objects.ErrNoObject):
		return missing(b.path(name))
	case errors.Is(err, objects.ErrChanged):
		return changed(b.path(name))
	case errors.Is(err, objects.ErrCredentials):
		b.s3.rejected()
		fallthrough
	case errors.Is(err, objects.ErrNoBucket), errors.Is(err, objects.ErrUnreachable):
		return ofPlace{err, strings.Replace(err.Error(), b.path(name), b.at.String(), 1)}
	}
	return err
}

// ofPlace is an error that any object of a place would have. It names the place, so that all reads
// give one message.
type ofPlace struct {
	err  error
	text string
}

func (e ofPlace) Error() string { return e.text }
func (e ofPlace) Unwrap() error { return e.err }

// renewAfter is how long a client is used although its credentials are rejected.
const renewAfter = 5 * time.Second

// connection makes a client when one is needed. It makes another after its credentials were
// rejected, so a corrected profile needs no restart.
type connection struct {
	lock sync.Mutex
	made *objects.Client
	at   time.Time
}

func (c *connection) client(ctx context.Context) (_ *objects.Client, err error) {
	c.lock.Lock()
	defer c.lock.Unlock()
	if c.made == nil {
		// The callers try again, and meanwhile tell the user why they wait.
		c.made, err = objects.New(ctx, objects.Config{Patience: time.Second, Stall: 10 * time.Second})
		c.at = time.Now()
	}
	return c.made, err
}

func (c *connection) rejected() {
	c.lock.Lock()
	defer c.lock.Unlock()
	if time.Since(c.at) > renewAfter {
		c.made = nil
	}
}
