package decode

import (
	"bytes"
	"cmp"
	"crypto/aes"
	"crypto/cipher"
	"crypto/rand"
	"fmt"
	"os"
	"path/filepath"
	"runtime/debug"
	"slices"
	"sync"
	"time"

	"github.com/zeebo/xxh3"

	"convoy/digest"
	"convoy/internal/system/bounded"
	"convoy/internal/system/disk"
	"convoy/internal/system/platform"
)

const (
	// cacheLimit is the size of a full cache, in bytes.
	cacheLimit = 16 << 30

	cacheFolders  = 256
	checksumBytes = 16
	// clockSlack covers file systems that round the times of files.
	clockSlack = 2 * time.Second
)

// A photoCache keeps prepared photos on disk, so that reading a set again prepares only the
// files that are new or changed. It serves one reading of a set, and is safe for concurrent use.
//
// An entry is named by a hash of all that decides its bytes: the program, the settings and the
// content of the photo's file. It ends with a checksum of its name and content. So processes share
// the folder without locks, renaming or syncing: an entry that is partial or damaged counts as
// missing. No failure of the cache reaches its caller.
//
// As in ccache, each of 256 subfolders has its part of the limit, so making room lists only few files.
type photoCache struct {
	dir     string
	prefix  digest.Sum  // of the program and the settings
	mac     cipher.AEAD // see Key
	photos  int64
	limit   int64
	spare   int64     // bytes on the disk
	since   time.Time // entries that were used since then are not evicted
	folders [cacheFolders]cacheFolder
}

// cacheFolder is what this process knows of a subfolder.
type cacheFolder struct {
	sync.Mutex
	bytes     int64
	unlisted  int64        // bytes that it may still offer before it lists the folder again
	evictable []cacheEntry // in the order of eviction
}

type cacheEntry struct {
	key       digest.Sum
	size, day int64 // of its last use
}

// openPhotoCache returns the cache in dir, of at most limit bytes, for a set of this many photos. settings
// describes how they are prepared. It returns nil if dir is "" or cannot be created.
func openPhotoCache(dir string, limit int64, settings string, photos int) *photoCache {
	if dir == "" || os.MkdirAll(dir, 0o700) != nil {
		return nil
	}
	mac, err := macIn(dir)
	if err != nil {
		return nil
	}
	space, _ := disk.Measure(dir) // without it nothing is added
	return &photoCache{
		dir: dir, prefix: digest.Of([]byte(buildID() + settings)), mac: mac, photos: int64(photos), limit: limit,
		spare: space.Free - space.MinFree(), since: time.Now().Add(-clockSlack),
	}
}

// buildID tells builds apart, since another decoder may give other bytes. The size stands in for
// changes that are not committed.
var buildID = sync.OnceValue(func() string {
	var size int64
	if path, err := os.Executable(); err == nil {
		if info, err := os.Stat(path); err == nil {
			size = info.Size()
		}
	}
	build, _ := debug.ReadBuildInfo()
	return fmt.Sprintln(build, size)
})

// macIn returns the cipher with the cache's secret, and creates a secret that is missing. With another
// secret all entries count as missing.
func macIn(dir string) (cipher.AEAD, error) {
	const secretBytes = 16
	path := filepath.Join(dir, "secret")
	if info, err := os.Stat(path); err != nil || info.Size() != secretBytes {
		if err := platform.WriteFile(path, []byte(rand.Text()[:secretBytes]), 0o600); err != nil {
			return nil, err
		}
	}
	secret, err := bounded.ReadFile(path, secretBytes)
	if err != nil {
		return nil, err
	}
	block, err := aes.NewCipher(secret)
	if err != nil {
		return nil, err
	}
	return cipher.NewGCM(block)
}

// Key names the entry for a photo's file. SHA-256 of the whole file would be the largest cost of a
// cached photo. GMAC is several times faster, and without the secret no two files can be made to
// collide. Its nonce may repeat, because no tag is revealed.
func (c *photoCache) Key(file []byte) digest.Sum {
	return digest.Of(c.mac.Seal(slices.Clone(c.prefix[:]), make([]byte, c.mac.NonceSize()), nil, file))
}

func (c *photoCache) path(key digest.Sum) string {
	name := key.String()
	return filepath.Join(c.dir, name[:2], name)
}

func entryChecksum(key digest.Sum, content []byte) []byte {
	sum := xxh3.Hash128Seed(content, xxh3.Hash(key[:])).Bytes()
	return sum[:]
}

// Get returns what Put has stored, or nil.
func (c *photoCache) Get(key digest.Sum) []byte {
	path := c.path(key)
	if info, err := os.Stat(path); err != nil || !info.Mode().IsRegular() {
		return nil
	}
	b, err := bounded.ReadFile(path, c.limit/cacheFolders)
	end := len(b) - checksumBytes
	if err != nil || end < 0 || !bytes.Equal(b[end:], entryChecksum(key, b[:end])) {
		return nil
	}
	_ = os.Chtimes(path, time.Time{}, time.Now()) // a cache that cannot be written still serves
	return b[:end:end]
}

// Put stores an entry if there is room. It leaves the disk enough for the set's temporary file
// and its shards.
func (c *photoCache) Put(key digest.Sum, content []byte) {
	size, path := int64(len(content)+checksumBytes), c.path(key)
	if set := size * c.photos; 2*set+min(set, c.limit) > c.spare {
		return
	}
	f := &c.folders[key[0]]
	f.Lock()
	defer f.Unlock()
	if c.makeRoom(f, filepath.Dir(path), size) {
		_ = os.WriteFile(path, slices.Concat(content, entryChecksum(key, content)), 0o600) // Get detects a part of it
	}
}

// makeRoom evicts entries until size more bytes fit into a subfolder, and counts those. It spares the
// entries of the set that is being read, so a set that is larger than the cache keeps a part there.
func (c *photoCache) makeRoom(f *cacheFolder, dir string, size int64) bool {
	limit := c.limit / cacheFolders
	if f.unlisted -= size; f.unlisted < 0 { // other processes add entries too
		if os.MkdirAll(dir, 0o700) != nil || f.list(dir, c.since) != nil {
			return false
		}
		f.unlisted = limit / 16
	}
	for size <= limit && f.bytes+size > limit && len(f.evictable) > 0 {
		old := f.evictable[0]
		f.evictable = f.evictable[1:]
		path := c.path(old.key)
		if info, err := os.Stat(path); err != nil || info.ModTime().Before(c.since) && os.Remove(path) == nil {
			f.bytes -= old.size
		}
	}
	if f.bytes+size > limit {
		return false
	}
	f.bytes += size
	return true
}

// list orders the entries by the day of their last use, and then by their random names. In the
// exact order of use, each miss would evict the photo that is needed next.
func (f *cacheFolder) list(dir string, since time.Time) error {
	entries, err := os.ReadDir(dir)
	f.bytes, f.evictable = 0, nil
	for _, e := range entries {
		info, gone := e.Info()
		key, foreign := digest.Parse(e.Name())
		if gone != nil || foreign != nil {
			continue
		}
		f.bytes += info.Size()
		if info.ModTime().Before(since) {
			f.evictable = append(f.evictable, cacheEntry{key, info.Size(), info.ModTime().Unix() / (24 * 60 * 60)})
		}
	}
	slices.SortStableFunc(f.evictable, func(a, b cacheEntry) int { return cmp.Compare(a.day, b.day) })
	return err
}
