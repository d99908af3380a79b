package host

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
)

const (
	others = 0o077                         // what users other than the owner may do
	shared = fs.ModeSetgid | fs.ModeSticky // set by hand on a folder that several users share
)

// Private creates dir if necessary, and closes it and everything in it to other users: 0700 for
// folders and 0600 for files, whatever the umask. This includes folders of earlier releases.
//
// ours lists the entries that this program keeps in dir. If dir has others too, as a home
// folder does, Private only closes those in ours. It does not change a folder that belongs
// to another user, or that has the setgid or sticky bit because several users share it. On
// Windows a folder inherits its permissions instead.
func Private(dir string, ours ...string) error {
	if err := os.MkdirAll(filepath.Dir(dir), 0o777); err != nil {
		return unusable(dir, err)
	}
	if err := os.Mkdir(dir, 0o700); err == nil {
		return nil
	} else if !errors.Is(err, fs.ErrExist) {
		return unusable(dir, err)
	}
	entries, err := os.ReadDir(dir)
	if err != nil {
		return unusable(dir, err)
	}
	if !slices.ContainsFunc(entries, func(e fs.DirEntry) bool { return len(ours) > 0 && !slices.Contains(ours, e.Name()) }) {
		return unusable(dir, closeFolder(dir))
	}
	for _, e := range entries {
		path, err := filepath.Join(dir, e.Name()), error(nil)
		switch {
		case !slices.Contains(ours, e.Name()):
		case e.IsDir():
			err = closeFolder(path)
		case e.Type().IsRegular():
			err = unlessRefused(os.Chmod(path, 0o600))
		}
		if err != nil {
			return unusable(dir, err)
		}
	}
	return nil
}

func unusable(dir string, err error) error {
	if err == nil {
		return nil
	}
	return fmt.Errorf("folder %q: %w: choose a folder that you may write to", dir, err)
}

// closeFolder closes a folder before its entries. So if a folder is closed, its entries are
// too.
func closeFolder(dir string) error {
	root, err := os.OpenRoot(dir) // so that links cannot lead out of it
	if err != nil {
		return err
	}
	defer func() { _ = root.Close() }()
	info, err := root.Stat(".")
	if err != nil || info.Mode()&others == 0 || info.Mode()&shared != 0 {
		return err
	}
	if err := os.Chmod(dir, 0o700); err != nil {
		return unlessRefused(err)
	}
	return fs.WalkDir(root.FS(), ".", func(path string, d fs.DirEntry, err error) error {
		if err != nil || path == "." || !d.IsDir() && !d.Type().IsRegular() {
			return unlessRefused(err)
		}
		info, err := d.Info()
		if err != nil || info.Mode()&others == 0 {
			return unlessRefused(err)
		}
		return unlessRefused(root.Chmod(path, info.Mode()&^(others|fs.ModeType)))
	})
}

// unlessRefused ignores errors about entries that another process has removed or owns, and about
// shares that have no chmod.
func unlessRefused(err error) error {
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) || errors.Is(err, errors.ErrUnsupported) {
		return nil
	}
	return err
}
