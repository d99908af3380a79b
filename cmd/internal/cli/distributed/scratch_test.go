//go:build long && unix

package distributed

import (
	"bytes"
	"math"
	"os"
	"path/filepath"
	"testing"

	"convoy/cmd/internal/cli/launcher"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/formats/rundir/folderlock"
	"convoy/internal/system/disk"
)

func TestTheCacheHasNoNamesAndKeepsTheNewest(t *testing.T) {
	const size = 1000
	c, err := openCache(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	c.limit, c.floor = 10*size, 0
	content := func(i byte) []byte { return append(bytes.Repeat([]byte{i}, size-1), i+1) }
	has := func(i byte) bool {
		b, err := c.Get(digest.Of(content(i)))
		return err == nil && bytes.Equal(b, content(i))
	}
	add := func(i byte) {
		if err := c.Put(digest.Of(content(i)), content(i)); err != nil {
			t.Fatal(err)
		}
		if err := c.Trim(c.limit); err != nil {
			t.Fatal(err)
		}
	}
	for i := range byte(30) {
		add(i)
	}
	for i := range byte(30) {
		if has(i) != (i >= 20) {
			t.Errorf("it has content %d: %v", i, has(i))
		}
	}
	end, sum := make([]byte, 2), digest.Of(content(25))
	if err := c.ReadAt(sum, end, size-2); err != nil || !bytes.Equal(end, []byte{25, 26}) || c.ReadAt(sum, end, size-1) == nil {
		t.Errorf("the end of a content is %v: %v", end, err)
	}
	if names := entriesWith(c.dir, ""); len(names) > 0 {
		t.Errorf("a kill would leave %q", names)
	}
	c.floor = math.MaxInt64
	if add(30); has(30) {
		t.Error("it grows although space is short")
	}
	if err := c.Trim(0); err != nil || has(29) {
		t.Errorf("it is not empty at the end: %v", err)
	}
}

func TestCacheLimit(t *testing.T) {
	const gib = 1 << 30
	for _, c := range []struct {
		space        disk.Space
		memory, want int64
	}{
		{disk.Space{Free: 1000 * gib}, math.MaxInt64, 32 * gib},
		{disk.Space{Free: 1000 * gib}, gib, 4 * gib},
		{disk.Space{Free: 8 * gib}, 64 * gib, 2 * gib},
		{disk.Space{Free: 1000 * gib, InMemory: true}, 16 * gib, gib},
		{disk.Space{}, gib, 1},
	} {
		if got := cacheLimit(c.space, c.memory); got != c.want {
			t.Errorf("%+v: %d", c, got)
		}
	}
}

func TestOnlyDeadReplicasAreRemoved(t *testing.T) {
	tmp, here := t.TempDir(), launcher.Task{Host: "n1"}
	t.Setenv("TMPDIR", tmp)
	folder := func(of launcher.Task, name string) (string, func() error) {
		dir := filepath.Join(tmp, replicaPrefix(of)+name)
		unlock, err := folderlock.Take(dir)
		if err != nil {
			t.Fatal(err)
		}
		return dir, unlock
	}
	dead, kill := folder(here, "dead")
	elsewhere, hide := folder(launcher.Task{Host: "n2"}, "hidden")
	living, end := folder(here, "living")
	starting := filepath.Join(tmp, replicaPrefix(here)+"starting")
	if kill() != nil || hide() != nil || os.Mkdir(starting, 0o700) != nil {
		t.Fatal("no folders")
	}
	removeDeadReplicas(here)
	for dir, stays := range map[string]bool{dead: false, elsewhere: true, living: true, starting: true} {
		if rundir.Exists(dir) != stays {
			t.Errorf("%s stays: %v", dir, !stays)
		}
	}
	if err := end(); err != nil {
		t.Fatal(err)
	}
}
