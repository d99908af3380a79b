package hub

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/rogpeppe/go-internal/robustio"

	"convoy/internal/system/bounded"
	"convoy/internal/system/platform"
)

// cache is the part of huggingface_hub's cache for one repository:
//
//	models--ORG--NAME/blobs/TAG               the content of a file
//	models--ORG--NAME/snapshots/COMMIT/FILE   a link to it
//	models--ORG--NAME/.no_exist/COMMIT/FILE   says that there is no such file
//	models--ORG--NAME/refs/REVISION           has the commit
//	.locks/models--ORG--NAME/TAG.lock         is locked during a download
type cache struct{ dir, locks string }

func cacheOf(root, repository string) cache {
	name := "models--" + strings.ReplaceAll(repository, "/", "--")
	return cache{filepath.Join(root, name), filepath.Join(root, ".locks", name)}
}

func (c cache) blob(tag string) string     { return filepath.Join(c.dir, "blobs", tag) }
func (c cache) ref(revision string) string { return filepath.Join(c.dir, "refs", revision) }

func (c cache) snapshot(commit, file string) string {
	return filepath.Join(c.dir, "snapshots", commit, file)
}

func (c cache) absent(commit, file string) string {
	return filepath.Join(c.dir, ".no_exist", commit, file)
}

// commitOf returns the commit of a revision if the cache has files of it, else "".
func (c cache) commitOf(revision string) string {
	commit := revision
	if !commitPattern.MatchString(revision) {
		text, _ := bounded.ReadFile(c.ref(revision), bounded.Small) // then there is no commit
		commit = strings.TrimSpace(string(text))
	}
	if _, err := os.Stat(c.snapshot(commit, "")); err != nil || !commitPattern.MatchString(commit) {
		return ""
	}
	return commit
}

// remember records the commit of a revision.
func (c cache) remember(revision, commit string) {
	if c.commitOf(revision) != commit && !commitPattern.MatchString(revision) {
		record(c.ref(revision), commit)
	}
}

func (c cache) markAbsent(commit, file string) { record(c.absent(commit, file), "") }

// record writes a file that only saves a request to the server, so a read-only cache still works.
func record(path, text string) {
	if os.MkdirAll(filepath.Dir(path), 0o777) == nil {
		_ = platform.WriteFile(path, []byte(text), 0o666)
	}
}

// tagOf returns the tag of the blob that a file of a snapshot links to, "" if it is not a link.
func (c cache) tagOf(path string) string {
	if target, err := os.Readlink(path); err == nil && tagPattern.MatchString(filepath.Base(target)) {
		return filepath.Base(target)
	}
	file, err := os.Stat(path)
	if err != nil {
		return ""
	}
	blobs, _ := os.ReadDir(c.blob("")) // then none is the same
	for _, e := range blobs {
		if blob, err := os.Stat(c.blob(e.Name())); err == nil && os.SameFile(file, blob) && tagPattern.MatchString(e.Name()) {
			return e.Name()
		}
	}
	return ""
}

// lock acquires a blob's write lock, or returns platform.ErrLocked. On a file system without locks
// it succeeds: two downloads write the same bytes, and both check them.
func (c cache) lock(tag string) (unlock func(), err error) {
	if err := errors.Join(os.MkdirAll(c.blob(""), 0o777), os.MkdirAll(c.locks, 0o777)); err != nil {
		return nil, err
	}
	f, err := os.OpenFile(filepath.Join(c.locks, tag+".lock"), os.O_CREATE|os.O_RDWR, 0o664)
	if err != nil {
		return nil, err
	}
	unlock = func() { _ = f.Close() } // nothing was written
	if err := platform.Lock(f); errors.Is(err, platform.ErrLocked) {
		unlock()
		return nil, err
	}
	return unlock, nil
}

// symlink and hardLink are replaced by tests.
var symlink, hardLink = os.Symlink, os.Link

// link makes a blob a file of a snapshot. Windows lets few users make symbolic links, and some
// file systems have no links at all: there the blob moves, as with huggingface_hub.
func (c cache) link(tag, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	if hasTag(path, tag) { // it links to the blob that was replaced
		return nil
	}
	if err := os.Remove(path); err != nil && !errors.Is(err, fs.ErrNotExist) {
		return err
	}
	if symlink(filepath.Join("..", "..", "blobs", tag), path) == nil || hardLink(c.blob(tag), path) == nil {
		return nil
	}
	return rename(c.blob(tag), path)
}

// rename returns a *fs.PathError, as the other operations on the cache do.
func rename(from, to string) error {
	if err := robustio.Rename(from, to); err != nil {
		return &fs.PathError{Op: "write", Path: to, Err: errors.Unwrap(err)}
	}
	return nil
}
