package platform

import (
	"context"
	"errors"
	"net"
	"os"
	"path/filepath"
	"testing"
	"time"

	"convoy/internal/test/testenv"
)

func TestLockIsHeldUntilTheFileIsClosed(t *testing.T) {
	path := filepath.Join(t.TempDir(), "lock")
	open := func() *os.File {
		f, err := os.OpenFile(path, os.O_RDWR|os.O_CREATE, 0o600)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = f.Close() }) // the test closes some itself
		return f
	}
	first, second := open(), open()
	if err := Lock(first); err != nil {
		t.Fatal(err)
	}
	if _, err := first.WriteString("1234\n"); err != nil {
		t.Fatal(err)
	}
	if err := Lock(second); !errors.Is(err, ErrLocked) {
		t.Errorf("second lock: %v, want ErrLocked", err)
	}
	if text, err := os.ReadFile(path); err != nil || string(text) != "1234\n" {
		t.Errorf("a locked file reads as %q, %v", text, err)
	}
	ended, cancel := context.WithCancel(t.Context())
	cancel()
	if err := AwaitLock(ended, second); !errors.Is(err, ErrLocked) {
		t.Errorf("waiting in vain: %v, want ErrLocked", err)
	}
	time.AfterFunc(5*time.Millisecond, func() { _ = first.Close() }) // otherwise the test hangs
	if err := AwaitLock(t.Context(), second); err != nil {
		t.Errorf("lock after the first was closed: %v", err)
	}
}

func TestSyncFolder(t *testing.T) {
	if err := SyncFolder(t.TempDir()); err != nil {
		t.Error(err)
	}
}

func TestErrorsOfSockets(t *testing.T) {
	l := testenv.ListenReserved(t)
	address := l.Addr().String()
	second, err := net.Listen("tcp", address)
	if err == nil {
		t.Fatal(second.Close())
	}
	if !InUse(err) || Refused(err) {
		t.Errorf("second listener: InUse %v, Refused %v: %v", InUse(err), Refused(err), err)
	}
	if err := l.Close(); err != nil {
		t.Fatal(err)
	}
	conn, err := net.Dial("tcp", address)
	if err == nil {
		t.Fatal(conn.Close())
	}
	if !Refused(err) || InUse(err) {
		t.Errorf("nobody listens: Refused %v, InUse %v: %v", Refused(err), InUse(err), err)
	}
}
