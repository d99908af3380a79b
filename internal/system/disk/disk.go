// Package disk keeps a coordinator's disk from filling up, so that its log can always record
// a deletion. As space shrinks, new work is refused first (Space.MinFree). Then large files
// wait (Room). If the disk fills anyway, the next start releases a reserve, like the ballast
// file of CockroachDB.
package disk

import (
	"crypto/rand"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
)

// Space describes a file system, in bytes.
type Space struct {
	Free, Total int64
	InMemory    bool // its files take memory, as those of tmpfs do
}

// reserve is enough for several segments of the Raft log.
func (s Space) reserve() int64 { return min(8<<20, s.Total/8) }

// MinFree is the default of the free space below which new work is refused.
func (s Space) MinFree() int64 { return max(min(s.Total/20, 1<<30), 3*s.reserve()) }

// Advice says how to get space.
const Advice = "`coordinator job usage` and `coordinator data list` show what can go, `job delete` and `data delete` remove it"

// Room returns an error if n more bytes in dir would leave too little for the log. A disk
// that does not tell its space has room.
func Room(dir string, n int64) error {
	if s, err := Measure(dir); err == nil && s.Free-n < 2*s.reserve() {
		return fmt.Errorf("the disk of %s is nearly full: %s", dir, Advice)
	}
	return nil
}

// Measure returns the space of the file system that has dir.
func Measure(dir string) (Space, error) {
	s, err := measure(dir)
	if err == nil && s.Total <= 0 {
		err = errors.New("the file system does not report its size")
	}
	if err != nil {
		return Space{}, fmt.Errorf("free space of %s: %w", dir, err)
	}
	return s, nil
}

// Reserve writes the reserve file, unless it is complete or space is short.
func Reserve(path string) error {
	s, err := Measure(filepath.Dir(path))
	if err != nil || s.Free < 3*s.reserve() {
		return err
	}
	if info, err := os.Stat(path); err == nil && info.Size() >= s.reserve() {
		return nil
	}
	f, err := os.Create(path)
	if err != nil {
		return err
	}
	_, err = io.CopyN(f, rand.Reader, s.reserve()) // a file system may compress zeros
	return errors.Join(err, f.Close())
}

// Release removes the reserve file if the disk is full, and reports whether it did.
func Release(path string) bool {
	s, err := Measure(filepath.Dir(path))
	return err == nil && s.Free < s.reserve() && os.Remove(path) == nil
}

// Size adds the sizes of the files below dir. It skips files that vanish or cannot be read.
func Size(dir string) (n int64) {
	_ = filepath.WalkDir(dir, func(_ string, e fs.DirEntry, err error) error { // never fails
		if err == nil && !e.IsDir() {
			if info, err := e.Info(); err == nil {
				n += info.Size()
			}
		}
		return nil
	})
	return n
}
