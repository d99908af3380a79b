//go:build unix

package coordinator

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"testing"

	"convoy/internal/cluster/bus"
)

// A coordinator's folder is closed, also one that an older release left open. A
// run's folder stays open, but not what only the program reads there.
func TestFolderIsPrivate(t *testing.T) {
	for _, c := range []struct {
		name string
		cfg  Config
		want map[string]os.FileMode
	}{
		{"serve", Config{Listen: "127.0.0.1:0", transport: bus.NewInProcessTransport()}, map[string]os.FileMode{"": 0o700, "jobs": 0o700, "jobs/old": 0o600}},
		{"train", Config{InProcess: true}, map[string]os.FileMode{"": 0o755, "result.json": 0o644, "raft": 0o700, "jobs": 0o755, "jobs/old": 0o644, "cache": 0o700}},
	} {
		t.Run(c.name, func(t *testing.T) {
			c.cfg.Dir = filepath.Join(t.TempDir(), "run")
			if !c.cfg.InProcess { // Open rejects a folder that has jobs and no log
				openAndStop(t, c.cfg)
			}
			jobs := filepath.Join(c.cfg.Dir, "jobs")
			if err := errors.Join(os.MkdirAll(jobs, 0o755), os.Chmod(jobs, 0o755), os.Chmod(c.cfg.Dir, 0o755)); err != nil {
				t.Fatal(err)
			}
			files := []string{"jobs/old"}
			if c.cfg.InProcess {
				files = append(files, "result.json")
			}
			for _, name := range files {
				if err := os.WriteFile(filepath.Join(c.cfg.Dir, name), nil, 0o644); err != nil {
					t.Fatal(err)
				}
			}
			openAndStop(t, c.cfg)
			cache := filepath.Join(c.cfg.Dir, "cache")
			if err := os.Mkdir(cache, 0o755); err != nil {
				t.Fatalf("want no cache in a new folder: %v", err)
			}
			openAndStop(t, c.cfg)
			for name, want := range c.want {
				info, err := os.Stat(filepath.Join(c.cfg.Dir, name))
				if err != nil || info.Mode().Perm() != want {
					t.Errorf("%s: %v, %v; want mode %v", name, info.Mode(), err, want)
				}
			}
		})
	}
}

func openAndStop(t *testing.T, cfg Config) {
	t.Helper()
	s, err := Open(cfg)
	if err != nil {
		t.Fatal(err)
	}
	stopped, cancel := context.WithCancel(t.Context())
	cancel()
	if err := s.Run(stopped); err != nil {
		t.Error(err)
	}
}
