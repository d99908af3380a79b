//go:build unix

package host

import (
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// tree makes files and folders, whose names end in "/", with the modes given.
func tree(t *testing.T, modes map[string]fs.FileMode) string {
	t.Helper()
	dir := t.TempDir()
	for name := range modes {
		path := filepath.Join(dir, name)
		folder := path
		if !strings.HasSuffix(name, "/") {
			folder = filepath.Dir(path)
		}
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		if folder != path {
			if err := os.WriteFile(path, nil, 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	for name, mode := range modes {
		if err := os.Chmod(filepath.Join(dir, name), mode); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func wantModes(t *testing.T, dir string, modes map[string]fs.FileMode) {
	t.Helper()
	for name, want := range modes {
		info, err := os.Stat(filepath.Join(dir, name))
		if err != nil {
			t.Fatal(err)
		}
		if got := info.Mode() &^ fs.ModeDir; got != want {
			t.Errorf("%s has mode %v, want %v", name, got, want)
		}
	}
}

func TestPrivate(t *testing.T) {
	for _, c := range []struct {
		name         string
		before, want map[string]fs.FileMode
	}{
		{
			"a folder that is new",
			map[string]fs.FileMode{"above/": 0o755},
			map[string]fs.FileMode{"above": 0o755, "above/new": 0o700},
		},
		{
			"one of an earlier release",
			map[string]fs.FileMode{"above/new/": 0o755, "above/new/log/": 0o775, "above/new/log/1.wal": 0o644, "above/new/lock": 0o664},
			map[string]fs.FileMode{"above/new": 0o700, "above/new/log": 0o700, "above/new/log/1.wal": 0o600, "above/new/lock": 0o600},
		},
		{
			"a home folder",
			map[string]fs.FileMode{"above/new/": 0o755, "above/new/log/": 0o755, "above/new/log/1.wal": 0o644, "above/new/public_html/": 0o755, "above/new/lock": 0o644},
			map[string]fs.FileMode{"above/new": 0o755, "above/new/log": 0o700, "above/new/log/1.wal": 0o600, "above/new/public_html": 0o755, "above/new/lock": 0o600},
		},
		{
			"one that a group shares",
			map[string]fs.FileMode{"above/new/": 0o775 | fs.ModeSetgid, "above/new/log/": 0o775 | fs.ModeSetgid},
			map[string]fs.FileMode{"above/new": 0o775 | fs.ModeSetgid, "above/new/log": 0o775 | fs.ModeSetgid},
		},
	} {
		t.Run(c.name, func(t *testing.T) {
			dir := tree(t, c.before)
			for range 2 { // as often as it is started
				if err := Private(filepath.Join(dir, "above/new"), "log", "lock"); err != nil {
					t.Fatal(err)
				}
			}
			wantModes(t, dir, c.want)
		})
	}
}

// A link in a folder leads to files that are none of this program's.
func TestPrivateFollowsNoLink(t *testing.T) {
	dir := tree(t, map[string]fs.FileMode{"own/": 0o755, "elsewhere/file": 0o644})
	if err := os.Symlink(filepath.Join(dir, "elsewhere"), filepath.Join(dir, "own/link")); err != nil {
		t.Fatal(err)
	}
	if err := Private(filepath.Join(dir, "own")); err != nil {
		t.Fatal(err)
	}
	wantModes(t, dir, map[string]fs.FileMode{"own": 0o700, "elsewhere/file": 0o644})
}

func TestPrivateSaysWhatToDo(t *testing.T) {
	file := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(file, nil, 0o600); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{file, filepath.Join(file, "below")} {
		if err := Private(dir); err == nil || !strings.Contains(err.Error(), "choose a folder that you may write to") {
			t.Errorf("%s: %v", dir, err)
		}
	}
}
