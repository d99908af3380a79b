//go:build unix

package core

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestAShardCacheInAnOpenFolderIsPrivate(t *testing.T) {
	for _, existing := range []string{"", "shards"} {
		cache := t.TempDir()
		if err := errors.Join(os.MkdirAll(filepath.Join(cache, existing), 0o755), os.Chmod(filepath.Join(cache, existing), 0o755)); err != nil {
			t.Fatal(err)
		}
		if _, err := OpenShardCache(cache); err != nil {
			t.Fatal(err)
		}
		if info, err := os.Stat(filepath.Join(cache, "shards")); err != nil || info.Mode().Perm() != 0o700 {
			t.Errorf("with the folder %q: %v, %v", existing, info.Mode(), err)
		}
	}
}
