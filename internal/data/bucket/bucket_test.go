package bucket

import (
	"bytes"
	"io"
	"maps"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"convoy/internal/system/objects"
	"convoy/internal/test/datafiles"
)

func pathsIn(n *node, prefix string) (paths []string) {
	for _, name := range slices.Sorted(maps.Keys(n.entries)) {
		if e := n.entries[name]; e.IsDir() {
			paths = append(append(paths, prefix+name+"/"), pathsIn(e, prefix+name+"/")...)
		} else {
			paths = append(paths, prefix+name)
		}
	}
	return paths
}

func TestOddKeys(t *testing.T) {
	var all []objects.Object
	for key, size := range map[string]int64{
		"": 0, "empty/": 0, "a": 0, "a/1": 1, "a//2": 1, "/a/./3": 1, "old_$folder$": 0, "nothing": 0,
		"a//1": 1, "a/../4": 1, "b": 1, "b/1": 1, "c/": 1,
	} {
		all = append(all, objects.Object{Address: objects.Address{Bucket: "s", Key: "p/" + key}, Size: size})
	}
	top, unused := treeOf("p", "p/", all)
	if got, want := strings.Join(pathsIn(top, ""), " "), "a/ a/1 a/2 a/3 b/ b/1 c/ empty/ nothing old/"; got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	if got, want := strings.Join(unused, " "), "s3://s/p/a/../4 s3://s/p/a/1 s3://s/p/b s3://s/p/c/"; got != want {
		t.Errorf("left out %s, want %s", got, want)
	}
}

func TestBlocksWithAndWithoutRoom(t *testing.T) {
	want := datafiles.Noise(7*blockBytes + 5)
	for scratch, passes := range map[string]int{t.TempDir(): 1, "": 2} {
		var fetched atomic.Int64
		c := newCache(4*blockBytes, scratch, func(_ *objects.Object, p []byte, offset int64) (string, error) {
			fetched.Add(int64(copy(p, want[offset:])))
			return "", nil
		})
		r, got := content{c, &objects.Object{Size: int64(len(want))}}, make([]byte, len(want))
		for range 2 {
			if _, err := r.ReadAt(got[3:], 3); err != nil || !bytes.Equal(got[3:], want[3:]) {
				t.Fatalf("other bytes, or %v", err)
			}
			c.running.Wait()
		}
		if n, err := r.ReadAt(got, int64(len(want))-2); n != 2 || err != io.EOF {
			t.Errorf("at the end: %d bytes, %v", n, err)
		}
		if once := fetched.Load() == int64(len(want)); once != (passes == 1) {
			t.Errorf("with the scratch folder %q, %d of %d bytes were downloaded", scratch, fetched.Load(), len(want))
		}
		if err := c.close(); err != nil {
			t.Error(err)
		}
	}
}
