package coordinator

import (
	"context"
	"syscall"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zaptest/observer"

	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/system/disk"
	"convoy/internal/system/platform"
)

func TestWarningAboutAStoreThatCannotSyncFolders(t *testing.T) {
	for answer, want := range map[error]int{nil: 0, syscall.ENOTSUP: 1} {
		core, logged := observer.New(zap.WarnLevel)
		restore := platform.FailFolderSyncs(func(string) error { return answer })
		s, err := openFake(Config{Dir: t.TempDir(), Listen: "127.0.0.1:0", Embedded: &embedded.Options{}, Log: zap.New(core)})
		restore()
		if err != nil {
			t.Fatal(err)
		}
		stopped, stop := context.WithCancel(t.Context())
		stop()
		if err := s.Run(stopped); err != nil {
			t.Fatal(err)
		}
		if got := logged.FilterField(zap.String("text", disk.UnsyncedLog)).Len(); got != want {
			t.Errorf("if the fsync of a folder gives %v: %d warnings, want %d", answer, got, want)
		}
	}
}
