package store

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"convoy/internal/system/audience"
)

// TestStagesAreCleared: what a killed import left goes, what a living one or a young
// one of another release fills stays.
func TestStagesAreCleared(t *testing.T) {
	parent := t.TempDir()
	to := filepath.Join(parent, "set")
	living, err := NewStage(to, audience.Everyone)
	if err != nil {
		t.Fatal(err)
	}
	killed, err := NewStage(to, audience.Everyone)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(killed.Dir, "x"), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	if err := killed.lock.Close(); err != nil { // as the system does for a process that ends
		t.Fatal(err)
	}
	for name, age := range map[string]time.Duration{".temp-set-1": 0, ".temp-set-2": 2 * abandoned} {
		if err := os.Mkdir(filepath.Join(parent, name), 0o755); err != nil {
			t.Fatal(err)
		}
		then := time.Now().Add(-age)
		if err := os.Chtimes(filepath.Join(parent, name), then, then); err != nil {
			t.Fatal(err)
		}
	}
	next, err := NewStage(to, audience.Everyone)
	if err != nil {
		t.Fatal(err)
	}
	if err := next.Finish(); err != nil {
		t.Fatal(err)
	}
	if err := next.Close(); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]bool{
		living.Dir: true, killed.Dir: false, killed.lock.Name(): false, to: true, next.lock.Name(): false,
		filepath.Join(parent, ".temp-set-1"): true, filepath.Join(parent, ".temp-set-2"): false,
	} {
		if _, err := os.Stat(path); (err == nil) != want {
			t.Errorf("%s: %v, want it there: %v", path, err, want)
		}
	}
	if err := living.Close(); err != nil {
		t.Fatal(err)
	}
}

func TestStagesNeedNoLocks(t *testing.T) {
	defer func(was func(*os.File) error) { lockFile = was }(lockFile)
	attempts := 0
	lockFile = func(*os.File) error {
		if attempts++; attempts > 10 {
			t.Fatal("the lock is tried again and again")
		}
		return errors.ErrUnsupported
	}
	to := filepath.Join(t.TempDir(), "set")
	first, err := NewStage(to, audience.Everyone)
	if err != nil {
		t.Fatal(err)
	}
	second, err := NewStage(to, audience.Everyone)
	if err != nil {
		t.Fatal(err)
	}
	if err := errors.Join(second.Close(), first.Finish(), first.Close()); err != nil {
		t.Errorf("the first stage has not survived the second: %v", err)
	}
}
