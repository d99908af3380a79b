package train_test

import (
	"context"
	"errors"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"convoy/internal/system/failure"
	"convoy/job"
	"convoy/train"
)

func TestSharingWarnsIfASecondMachineWouldNotPay(t *testing.T) {
	inPhotos(t)
	file, err := job.Parse([]byte(photosJob), "job.yaml", "epochs=5000")
	if err != nil {
		t.Fatal(err)
	}
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // the run may have closed it
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	var warnings string
	_, err = train.Run(ctx, file, train.Options{Dir: filepath.Join(t.TempDir(), "run"), Share: l, Threads: 1, Events: func(e train.Event) {
		switch e := e.(type) {
		case train.Warning:
			warnings += string(e)
		case train.Started:
			cancel()
		}
	}})
	if !strings.Contains(warnings, "`--plan-for 2`") {
		t.Errorf("warnings %q, error %v", warnings, err)
	}
}

// The command must work after the share is mounted with a private mode, so the folder must stay empty.
func TestSharingFromAFolderWithOpenModes(t *testing.T) {
	inPhotos(t)
	dir := t.TempDir()
	if err := exec.Command("bindfs", "--perms=a+rw", t.TempDir(), dir).Run(); err != nil {
		t.Skip("needs bindfs and FUSE:", err)
	}
	defer func() { _ = exec.Command("fusermount", "-u", dir).Run() }() // TempDir reports a folder that stays
	file, errJob := job.Parse([]byte(photosJob), "job.yaml")
	l, err := net.Listen("tcp", "127.0.0.1:0")
	if err := errors.Join(errJob, err); err != nil {
		t.Fatal(err)
	}
	defer func() { _ = l.Close() }() // the run may have closed it
	_, err = train.Run(t.Context(), file, train.Options{Dir: dir, Share: l, Threads: 1})
	if left, _ := os.ReadDir(dir); !errors.Is(err, failure.ErrUsage) || len(left) > 0 {
		t.Errorf("the error is %v, and the folder has %v", err, left)
	}
}
