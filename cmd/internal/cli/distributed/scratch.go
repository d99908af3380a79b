package distributed

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"sync"

	"convoy/cmd/internal/cli"
	"convoy/cmd/internal/cli/launcher"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/system/host"
	"convoy/internal/system/platform"
)

// cache holds a guest's copy of the data in files without names. The kernel frees them when the process
// ends. No other process could do that, because Slurm kills them all with the task.
type cache struct {
	dir   string
	limit int64 // bytes; the workers keep to it by calling Trim
	floor int64 // bytes that all tasks of a node together leave free

	mu       sync.RWMutex
	segments []*segment // the oldest first
}

// segment is a file of a cache.
type segment struct {
	file    *os.File
	size    int64
	extents map[digest.Sum]extent
}

type extent struct{ offset, size int64 }

// segmentsInCache is how many files a full cache has. Trim removes whole ones.
const segmentsInCache = 32

func openCache(dir string) (*cache, error) {
	c := &cache{dir: dir, limit: cli.DefaultCacheBytes}
	if space, err := disk.Measure(dir); err == nil {
		c.limit, c.floor = cacheLimit(space, host.Memory()), space.Free/2
	}
	if err := c.extend(); err != nil {
		return nil, fmt.Errorf("temporary folder: %w: set TMPDIR to a folder on this node that you may write to", withoutPath(err))
	}
	return c, nil
}

// cacheLimit leaves room for a replica and for other programs. Files in memory count against the task's
// own limit, most of which the workers plan with.
func cacheLimit(space disk.Space, memory int64) int64 {
	limit := min(cli.DefaultCacheBytes, space.Free/4, min(memory, cli.DefaultCacheBytes)*4) // the index is in memory
	if space.InMemory {
		limit = min(limit, memory/16)
	}
	return max(limit, 1) // 0 would mean no limit
}

func (c *cache) extend() error {
	file, err := platform.Scratch(c.dir)
	if err == nil {
		c.segments = append(c.segments, &segment{file: file, extents: map[digest.Sum]extent{}})
	}
	return err
}

// find needs the lock. It returns nil if the content is missing.
func (c *cache) find(sum digest.Sum) (*os.File, extent) {
	for _, s := range c.segments {
		if e, has := s.extents[sum]; has {
			return s.file, e
		}
	}
	return nil, extent{}
}

// Cache adds content, unless space is short.
func (c *cache) Cache(sum digest.Sum, b []byte) error {
	size := int64(len(b))
	if space, err := disk.Measure(c.dir); size > c.limit || err == nil && space.Free-size < c.floor {
		return nil
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if file, _ := c.find(sum); file != nil {
		return nil
	}
	if n := len(c.segments); n == 0 || c.segments[n-1].size > c.limit/segmentsInCache {
		if err := c.extend(); err != nil {
			return err
		}
	}
	s := c.segments[len(c.segments)-1]
	if _, err := s.file.WriteAt(b, s.size); err != nil {
		return err
	}
	s.extents[sum] = extent{s.size, size}
	s.size += size
	return nil
}

// Put is Cache: no file outlasts a crash.
func (c *cache) Put(sum digest.Sum, b []byte) error { return c.Cache(sum, b) }

// Get returns content after checking its digest.
func (c *cache) Get(sum digest.Sum) ([]byte, error) {
	c.mu.RLock()
	_, e := c.find(sum)
	c.mu.RUnlock()
	b := make([]byte, e.size)
	if err := c.ReadAt(sum, b, 0); err != nil {
		return nil, err
	}
	if digest.Of(b) != sum {
		return nil, core.ErrMissing
	}
	return b, nil
}

// ReadAt fills p with the content from offset on.
func (c *cache) ReadAt(sum digest.Sum, p []byte, offset int64) error {
	c.mu.RLock()
	defer c.mu.RUnlock()
	file, e := c.find(sum)
	if file == nil || offset < 0 || offset+int64(len(p)) > e.size {
		return core.ErrMissing
	}
	_, err := file.ReadAt(p, e.offset+offset)
	return err
}

// Trim removes the oldest content until the rest has at most limit bytes.
func (c *cache) Trim(limit int64) (err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	size := int64(0)
	for _, s := range c.segments {
		size += s.size
	}
	for ; len(c.segments) > 0 && (size > limit || limit == 0); c.segments = c.segments[1:] {
		size, err = size-c.segments[0].size, errors.Join(err, c.segments[0].file.Close())
		c.segments[0] = nil
	}
	return err
}

// replicaPrefix begins the names of the replicas' folders. It has the host's name, because nodes may
// share a temporary folder and not see each other's locks.
func replicaPrefix(t launcher.Task) string {
	return "convoy-replica-" + digest.Of([]byte(t.Host)).String()[:8] + "-"
}

// removeDeadReplicas removes the folders of replicas whose tasks were killed on this node, in any run.
func removeDeadReplicas(t launcher.Task) {
	for _, dir := range entriesWith(os.TempDir(), replicaPrefix(t)) {
		if released(filepath.Join(dir, rundir.Lock)) {
			_ = os.RemoveAll(dir) // the next task tries again
		}
	}
}

// released reports whether a process has had a folder's lock, and none has it any more.
func released(lock string) bool {
	if info, err := os.Lstat(lock); err != nil || !info.Mode().IsRegular() || info.Size() == 0 { // the holder writes its ID
		return false
	}
	f, err := os.Open(lock)
	return err == nil && errors.Join(platform.Lock(f), f.Close()) == nil
}

// entriesWith returns the paths of a folder's entries whose names have a prefix.
func entriesWith(dir, prefix string) (paths []string) {
	entries, _ := os.ReadDir(dir) // none after an error
	for _, e := range entries {
		if strings.HasPrefix(e.Name(), prefix) {
			paths = append(paths, filepath.Join(dir, e.Name()))
		}
	}
	return paths
}

// withoutPath returns the cause of an error whose path differs from task to task.
func withoutPath(err error) error {
	if at, is := errors.AsType[*fs.PathError](err); is {
		return at.Err
	}
	return err
}
