package decode

import (
	"bytes"
	"fmt"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"convoy/digest"
	"convoy/internal/system/disk"
)

const entryBytes = 100

// sameFolder returns key i of one subfolder, and its content.
func sameFolder(i int) (digest.Sum, []byte) {
	key := digest.Of(fmt.Append(nil, i))
	key[0] = 0
	return key, bytes.Repeat([]byte{byte(i)}, entryBytes-checksumBytes)
}

// readSet reads photos through a cache for room of them, on a later day, and counts the misses.
func readSet(t *testing.T, dir string, room int64, photos ...int) (misses int) {
	t.Helper()
	files, err := filepath.Glob(filepath.Join(dir, "*", "*"))
	if err != nil {
		t.Fatal(err)
	}
	for _, file := range files {
		info, err := os.Stat(file)
		if err == nil {
			err = os.Chtimes(file, time.Time{}, info.ModTime().Truncate(24*time.Hour).Add(-48*time.Hour))
		}
		if err != nil {
			t.Fatal(err)
		}
	}
	c := openPhotoCache(dir, room*entryBytes*cacheFolders, "", len(photos))
	for _, i := range photos {
		key, content := sameFolder(i)
		if got := c.Get(key); got == nil {
			misses++
			c.Put(key, content)
		} else if !bytes.Equal(got, content) {
			t.Errorf("photo %d has other bytes", i)
		}
		if n := disk.Size(filepath.Join(dir, "00")); n > room*entryBytes {
			t.Fatalf("the cache has %d bytes, want at most %d", n, room*entryBytes)
		}
	}
	return misses
}

func numbers(first, end int) (all []int) {
	for i := first; i < end; i++ {
		all = append(all, i)
	}
	return all
}

func TestCacheEvictsTheLeastRecentlyUsed(t *testing.T) {
	dir := t.TempDir()
	for i, step := range []struct{ first, end, misses int }{
		{0, 10, 10}, {10, 20, 10}, {0, 10, 0}, {20, 30, 10}, {0, 10, 0}, {20, 30, 0}, {10, 20, 10},
	} {
		if got := readSet(t, dir, 20, numbers(step.first, step.end)...); got != step.misses {
			t.Errorf("step %d: %d misses, want %d", i, got, step.misses)
		}
	}
}

func TestASetLargerThanTheCacheKeepsAPart(t *testing.T) {
	dir := t.TempDir()
	readSet(t, dir, 100, numbers(1, 121)...)
	if got := readSet(t, dir, 100, numbers(0, 121)...); got > 35 {
		t.Errorf("%d of 121 photos are missed, of which 100 were cached", got)
	}
}

func TestCacheDamageIsAMiss(t *testing.T) {
	c := openPhotoCache(t.TempDir(), cacheLimit, "", 1)
	key, content := sameFolder(1)
	other, _ := sameFolder(2)
	c.Put(key, content)
	whole, err := os.ReadFile(c.path(key))
	if err != nil {
		t.Fatal(err)
	}
	flipped := bytes.Clone(whole)
	flipped[3] ^= 1
	for name, file := range map[string][]byte{"empty": nil, "cut": whole[:50], "flipped": flipped, "of another key": whole} {
		if err := os.WriteFile(c.path(other), file, 0o600); err != nil {
			t.Fatal(err)
		}
		if c.Get(other) != nil {
			t.Errorf("an entry that is %s is used", name)
		}
		if name == "of another key" {
			continue
		}
		if err := os.WriteFile(c.path(key), file, 0o600); err != nil {
			t.Fatal(err)
		}
		if c.Get(key) != nil {
			t.Errorf("an entry that is %s is used", name)
		}
		if c.Put(key, content); !bytes.Equal(c.Get(key), content) {
			t.Errorf("an entry that is %s is not replaced", name)
		}
	}
}

func TestCacheKeys(t *testing.T) {
	dir := t.TempDir()
	key := func(settings, file string) digest.Sum {
		return openPhotoCache(dir, cacheLimit, settings, 1).Key([]byte(file))
	}
	first := key("a", "file")
	if key("a", "file") != first || key("b", "file") == first || key("a", "file\x00") == first || key("a", "fine") == first {
		t.Error("a key must depend on the settings and the file, and on nothing else")
	}
	if err := os.Truncate(filepath.Join(dir, "secret"), 3); err != nil {
		t.Fatal(err)
	}
	if again := key("a", "file"); again == first || again != key("a", "file") {
		t.Error("a damaged secret is not replaced once")
	}
}

func TestCacheLeavesTheDiskToTheSet(t *testing.T) {
	c := openPhotoCache(t.TempDir(), cacheLimit, "", 10)
	key, content := sameFolder(1)
	c.spare = 29 * entryBytes
	if c.Put(key, content); c.Get(key) != nil {
		t.Error("the cache takes the space that the set needs")
	}
}

func TestSharedCacheFolder(t *testing.T) {
	dir := t.TempDir()
	var all sync.WaitGroup
	for range 4 {
		all.Go(func() {
			c := openPhotoCache(dir, cacheLimit, "", 50)
			for i := range 200 {
				key, content := sameFolder(i % 50)
				if got := c.Get(key); got != nil && !bytes.Equal(got, content) {
					t.Errorf("photo %d has other bytes", i%50)
				}
				c.Put(key, content)
			}
		})
	}
	all.Wait()
	if got := readSet(t, dir, 50, numbers(0, 50)...); got != 0 {
		t.Errorf("%d photos are missing", got)
	}
}
