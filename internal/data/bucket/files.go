// Package bucket shows objects in S3 as files and folders, and writes imported sets there.
//
// A prefix is listed once, and each object is read in the version that was listed. Objects arrive in
// blocks, in parallel and ahead of their readers. The blocks are kept, so that a reader may pass over a
// file twice and in any order.
package bucket

import (
	"context"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"convoy/internal/notice"
	"convoy/internal/system/objects"
	"convoy/internal/text"
)

// Files gives the files at the results of Path. It connects when it needs to, and works until Close
// or the end of its context. It leaves other paths to the operating system, and for those it may be
// nil. It is safe for concurrent use.
type Files struct {
	ctx    context.Context // ends with the first request that fails
	stop   context.CancelFunc
	failed atomic.Pointer[error]
	client func() (*objects.Client, error)
	blocks *cache

	lock   sync.Mutex
	listed map[string]*node // by path; nil where there is nothing
	unused []string         // objects that cannot be files
}

// New returns Files that have made no request yet. They hold memory bytes of blocks, and keep further
// ones in a temporary file in the folder scratch, unless that is "".
func New(ctx context.Context, memory int64, scratch string) *Files {
	f := &Files{listed: map[string]*node{}}
	f.ctx, f.stop = context.WithCancel(ctx)
	f.client = sync.OnceValues(func() (*objects.Client, error) { return connect(f.ctx) })
	f.blocks = newCache(memory, scratch, f.fetch)
	return f
}

func connect(ctx context.Context) (*objects.Client, error) {
	return objects.New(ctx, objects.Config{Trouble: objects.TroubleOf(ctx)})
}

// Err returns why a request has failed. Check it after reading: a reader may have taken such a file
// for broken, and left it out.
func (f *Files) Err() error {
	if err := f.failed.Load(); err != nil {
		return *err
	}
	return nil
}

// fail ends all requests, and returns the first error.
func (f *Files) fail(err error) error {
	f.failed.CompareAndSwap(nil, &err)
	f.stop()
	return f.Err()
}

// Close ends all requests, and removes the blocks.
func (f *Files) Close() error {
	f.stop()
	return f.blocks.close()
}

// Notes says which objects are not shown.
func (f *Files) Notes() notice.List {
	f.lock.Lock()
	defer f.lock.Unlock()
	if len(f.unused) == 0 {
		return nil
	}
	return notice.List{notice.Notef("unused_objects", "left out %s, such as %s: a key has .. in it, or names the same file as another key, or a folder", text.NumberOf(len(f.unused), "object"), f.unused[0])}
}

// fetch reads a part of an object.
func (f *Files) fetch(o *objects.Object, p []byte, offset int64) (encoding string, err error) {
	client, err := f.client()
	if err == nil {
		encoding, err = client.ReadAt(f.ctx, *o, p, offset)
	}
	if err != nil {
		return "", f.fail(err)
	}
	return encoding, nil
}

func (f *Files) has(path string) bool { return f != nil && Has(path) }

// Stat describes a file or a folder. The size is the stored one; an open file tells that of its content.
func (f *Files) Stat(path string) (fs.FileInfo, error) {
	if !f.has(path) {
		return os.Stat(path)
	}
	n, err := f.find(path)
	if err != nil {
		return nil, err
	}
	return n, nil
}

// Lstat is Stat, except that it does not follow a link.
func (f *Files) Lstat(path string) (fs.FileInfo, error) {
	if !f.has(path) {
		return os.Lstat(path)
	}
	return f.Stat(path)
}

// ReadDir lists a folder, in bytewise order.
func (f *Files) ReadDir(path string) (entries []fs.DirEntry, err error) {
	if !f.has(path) {
		return os.ReadDir(path)
	}
	n, err := f.find(path)
	if err != nil {
		return nil, err
	}
	if !n.IsDir() {
		return nil, fmt.Errorf("%s is not a folder", path)
	}
	for _, name := range slices.Sorted(maps.Keys(n.entries)) {
		entries = append(entries, fs.FileInfoToDirEntry(n.entries[name]))
	}
	return entries, nil
}

// Open opens a file, which implements io.ReaderAt.
func (f *Files) Open(path string) (fs.File, error) {
	if !f.has(path) {
		return os.Open(path)
	}
	n, err := f.find(path)
	if err != nil {
		return nil, err
	}
	if n.IsDir() {
		return nil, fmt.Errorf("%s is a folder", path)
	}
	content, err := f.blocks.contentOf(n)
	if err != nil {
		return nil, f.fail(err)
	}
	return file{content, n}, nil
}

// ReadFile returns the content of a file of at most limit bytes. Unlike Open it keeps no blocks, so it
// suits files that are read once.
func (f *Files) ReadFile(path string, limit int64) ([]byte, error) {
	n, err := f.find(path)
	if err != nil {
		return nil, err
	}
	tooLarge := fmt.Errorf("the file has more than %d bytes: name an image file, or make it smaller", limit)
	if n.IsDir() {
		return nil, fmt.Errorf("%s is a folder", path)
	} else if n.Size() > limit {
		return nil, tooLarge
	}
	stored := make([]byte, n.Size())
	encoding, err := f.fetch(n.object, stored, 0)
	if err != nil {
		return nil, err
	}
	how, has := compressionOf(n.name, encoding)
	if !has {
		return stored, nil
	}
	plain, err := how.undo(stored, limit+1)
	if int64(len(plain)) > limit {
		return nil, tooLarge
	}
	return plain, err
}

// Prefetch downloads files before they are read: the first bytes of each of n files, in their order.
// Call reach before reading file i. Paths that are not those of objects are ignored.
func (f *Files) Prefetch(n int, path func(i int) string, bytes int64) (reach func(i int)) {
	var lock sync.Mutex
	before := []int64{0} // the bytes that were requested before each file
	return func(i int) {
		lock.Lock()
		defer lock.Unlock()
		for len(before) <= i { // files that the reader has skipped
			before = append(before, before[len(before)-1])
		}
		for next := len(before) - 1; next < min(n, i+2*requests) && before[next]-before[i] < f.blocks.memory/2; next++ {
			size := int64(0)
			if path := path(next); Has(path) {
				if found, err := f.find(path); err == nil && !found.IsDir() { // its reader reports the error
					size = f.blocks.prefetch(found.object, bytes)
				}
			}
			before = append(before, before[next]+size)
		}
	}
}

// find looks a path up in the listing of a folder around it, or else asks the server.
func (f *Files) find(path string) (n *node, err error) {
	path = filepath.Clean(path)
	f.lock.Lock()
	defer f.lock.Unlock()
	known := !Has(path)
	for dir := path; !known && Has(dir); dir = filepath.Dir(dir) {
		if n, known = f.listed[dir]; known {
			n = n.below(filepath.ToSlash(path[len(dir):]))
		}
	}
	if !known {
		if n, err = f.list(addressOf(path)); err != nil {
			return nil, f.fail(err)
		}
		f.listed[path] = n
	}
	if n == nil {
		return nil, absent(path)
	}
	return n, nil
}

// absent is the error for a path at which there is nothing.
type absent string

func (a absent) Error() string        { return "there is no object at or below " + string(a) }
func (a absent) Is(target error) bool { return target == fs.ErrNotExist }

// list returns the folder at an address, or else the object, or else nil.
func (f *Files) list(at objects.Address) (*node, error) {
	client, err := f.client()
	if err != nil {
		return nil, err
	}
	name := filepath.Base(at.Bucket + "/" + at.Key)
	all, err := client.List(f.ctx, at)
	if at.Key != "" && len(all) == 0 && (err == nil || errors.Is(err, objects.ErrCredentials)) { // reading may be allowed without listing
		switch o, errObject := client.Stat(f.ctx, at); {
		case errObject == nil:
			return &node{name: name, object: &o}, nil
		case err == nil && !errors.Is(errObject, objects.ErrNoObject):
			return nil, errObject
		}
		return nil, err
	}
	if err != nil {
		return nil, err
	}
	top, unused := treeOf(name, at.Prefix(), all)
	f.unused = append(f.unused, unused...)
	return top, nil
}

// file is an open file.
type file struct {
	*io.SectionReader
	node *node
}

func (f file) Stat() (fs.FileInfo, error) { return opened{f.node, f.Size()}, nil }
func (f file) Close() error               { return nil }

// opened describes an open file.
type opened struct {
	*node
	size int64
}

func (o opened) Size() int64 { return o.size }
