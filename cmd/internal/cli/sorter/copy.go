package sorter

import (
	"cmp"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"time"

	"convoy/digest"
	"convoy/internal/system/platform"
	"convoy/internal/text"
)

// The sorter's own files are hidden.
const (
	tempPrefix       = platform.TempPrefix + "sort-"
	unfinishedPrefix = ".convoy-unfinished-"
	lockName         = ".convoy-lock"
)

const (
	// maxAttempts is how often a copy is written. Each process that starts removes the temporary files.
	maxAttempts = 10
	// lockPatience is how long another process may hold the lock, which it needs for one rename.
	lockPatience = 10 * time.Second
)

// copy gives a folder a copy of m. It reports false if another process has made that copy.
func (s *Sorter) copy(m Image, sum digest.Sum, folder string) (isNew bool, err error) {
	for range maxAttempts {
		temp := filepath.Join(folder, tempPrefix+rand.Text())
		if err = s.write(temp, m); err == nil {
			isNew, err = s.name(temp, m, sum)
		}
		_ = s.root.Remove(temp) // it may have been renamed
		if !errors.Is(err, fs.ErrNotExist) {
			break
		}
		if err := s.makeFolder(folder); err != nil && !errors.Is(err, fs.ErrExist) {
			return false, err
		}
	}
	return isNew, err
}

func (s *Sorter) makeFolder(name string) error {
	if err := s.root.Mkdir(name, s.Readers().Mode(0o777)); err != nil {
		return err
	}
	folder, err := s.root.Open(name)
	if err != nil {
		return err
	}
	s.Readers().Grant(folder)
	return folder.Close()
}

func (s *Sorter) write(temp string, m Image) error {
	file, err := s.root.OpenFile(temp, os.O_WRONLY|os.O_CREATE|os.O_EXCL, s.Readers().Mode(0o666))
	if err != nil {
		return err
	}
	s.Readers().Grant(file)
	if _, err = file.Write(m.Content); err == nil {
		err = platform.ExplainSync(file.Sync())
	}
	if err = cmp.Or(err, file.Close()); err == nil && !m.Modified.IsZero() {
		_ = s.root.Chtimes(temp, time.Time{}, m.Modified) // some mounts refuse it
	}
	return err
}

// name gives a temporary file the image's name. If that is taken or reserved, it adds a part of the digest, and
// then a number. Unlike numbers alone, these names need no search, and all processes choose the same.
func (s *Sorter) name(temp string, m Image, sum digest.Sum) (isNew bool, err error) {
	folder, mark := filepath.Dir(temp), "-"+sum.String()[:8]
	path, marked := filepath.Join(folder, s.rules.file(m.Name, "")), filepath.Join(folder, s.rules.file(m.Name, mark))
	for n := s.numbered[marked]; ; n++ {
		if !s.index.taken[path] && (s.Reserved == nil || !s.Reserved(path)) {
			err := s.publish(temp, path)
			if err != nil && !errors.Is(err, fs.ErrExist) {
				return false, err
			}
			if err == nil || s.has(path, m, sum) {
				s.index.taken[path] = true
				s.numbered[marked] = n
				return err == nil, nil
			}
		}
		path = filepath.Join(folder, s.rules.file(m.Name, mark+text.If(n > 0, fmt.Sprintf("-%d", n+1))))
	}
}

// has reports whether a file has an image's content.
func (s *Sorter) has(path string, m Image, sum digest.Sum) bool {
	other, ok := sumOf(s.root, path, int64(len(m.Content)))
	return ok && other == sum
}

// publish gives a file a name that does not exist yet, or returns fs.ErrExist. A hard link does that
// atomically. FAT, exFAT and some network disks have none, so there the processes take turns to rename.
func (s *Sorter) publish(temp, path string) error {
	if err := s.link(temp, path); err == nil || errors.Is(err, fs.ErrExist) || errors.Is(err, fs.ErrNotExist) || platform.Full(err) {
		return err
	}
	lock, err := s.root.OpenFile(lockName, os.O_RDWR|os.O_CREATE, 0o666)
	if err != nil {
		return err
	}
	defer func() { _ = lock.Close() }() // it is empty
	ctx, cancel := context.WithTimeout(context.Background(), lockPatience)
	defer cancel()
	if err := platform.AwaitLock(ctx, lock); err != nil {
		return fmt.Errorf("the file system has no hard links, and its lock fails: %w", err)
	}
	if _, err := s.root.Lstat(path); !errors.Is(err, fs.ErrNotExist) {
		return cmp.Or(err, fs.ErrExist)
	}
	return s.root.Rename(temp, path)
}
