package decode

import (
	"fmt"
	"io"
	"io/fs"
	"strings"
	"sync/atomic"
	"syscall"
	"testing"
	"testing/fstest"

	"convoy/internal/data/dataset"
	"convoy/internal/data/tree"
)

// A failingDisk lets the first reads of the file 0.pgm fail.
type failingDisk struct {
	fstest.MapFS
	failures atomic.Int64
}

type failingFile struct {
	fs.File
	failures *atomic.Int64
}

func (d *failingDisk) Open(name string) (fs.File, error) {
	f, err := d.MapFS.Open(name)
	if name == "0.pgm" {
		return failingFile{f, &d.failures}, err
	}
	return f, err
}

func (f failingFile) ReadAt(b []byte, offset int64) (int, error) {
	if f.failures.Add(-1) >= 0 {
		return 0, syscall.EIO
	}
	return f.File.(io.ReaderAt).ReadAt(b, offset)
}

// However long a disk fails, the result is the whole set or an error.
func TestFailingDiskLeavesNothingOut(t *testing.T) {
	const n = 6
	for failures := range int64(20) {
		disk := &failingDisk{MapFS: fstest.MapFS{}}
		disk.failures.Store(failures)
		list := &List{From: disk, Classes: []string{"a", "b"}}
		for i := range n {
			name := fmt.Sprint(i, ".pgm")
			disk.MapFS[name] = &fstest.MapFile{Data: fmt.Appendf(nil, "P5 1 1 255\n%d", i)}
			list.Files = append(list.Files, File{Path: name, Split: dataset.Train, Label: i % 2})
		}
		o := dataset.Options{
			SkipBroken: true, OnlyDamaged: true, Scratch: t.TempDir(), Begin: func(string, int) func(int) { return func(int) {} },
			Fits: func(dataset.Set, int) error { return nil }, Reduces: func(dataset.Shape, int) bool { return false },
		}
		set, err := Read(t.Context(), list, tree.Request{Options: o, Spool: tree.NewSpool(t.Context(), o)})
		if err == nil && set.Train.Len() != n || err != nil && !strings.Contains(err.Error(), "may be intact") {
			t.Errorf("%d failures give %d images, %v", failures, set.Train.Len(), err)
		}
	}
}
