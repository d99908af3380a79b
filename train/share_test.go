package train_test

import (
	"context"
	"net"
	"path/filepath"
	"strings"
	"testing"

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
