package stories

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"sync"
	"testing"

	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/bus/embedded"
	"convoy/internal/coordinator"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/clustertest"
	"convoy/test/testkeys"
)

// serveAlone runs a coordinator with one port until the test ends, and returns its address.
func serveAlone(t *testing.T, authority *testkeys.Authority, listen string) string {
	t.Helper()
	s, err := coordinator.Open(coordinator.Config{
		ID: "r1", Cluster: clustertest.Name, Dir: t.TempDir(), Listen: listen, OnePort: true,
		Keys: authority.Key(keys.Coordinator, "r1"), Embedded: &embedded.Options{},
	})
	if err != nil {
		t.Fatal(err)
	}
	var running sync.WaitGroup
	running.Go(func() { _ = s.Run(t.Context()) }) // the test's calls would fail
	t.Cleanup(running.Wait)
	return s.Addr()
}

// After a power cut, a founder that has lost its folder may be the first to answer.
func TestAWorkerWaitsPastASecondCluster(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	own := testkeys.New(t)
	stranger, late := serveAlone(t, testkeys.New(t), "127.0.0.1:0"), testenv.ReserveAddress(t)
	ring := own.Key(keys.Worker, "w")
	ctx, cancel := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer cancel()
	await := func(log *zap.Logger, addresses ...string) error {
		transport, err := bus.DialWithRetry(ctx, bus.Options{TLSKeys: ring, WorkerID: "w-1", Log: log, RelayAddresses: func() []string { return addresses }})
		if err != nil {
			return err
		}
		return transport.Close()
	}
	if err := await(nil, stranger); !errors.Is(err, keys.ErrOtherAuthority) {
		t.Fatalf("with no other address: %v, want the other authority", err)
	}

	core, lines := observer.New(zap.WarnLevel)
	waits, ended := make(chan struct{}), make(chan error, 1)
	waiting := sync.OnceFunc(func() { close(waits) })
	log := zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.Message == "waiting for NATS" {
			waiting()
		}
		return nil
	}))
	go func() { ended <- await(log, stranger, late) }()
	select {
	case <-waits:
	case err := <-ended:
		t.Fatalf("it did not wait for its other address: %v", err)
	}
	serveAlone(t, own, late)
	if err := <-ended; err != nil {
		t.Error(err)
	}
	if said := fmt.Sprint(lines.All()); !strings.Contains(said, "another authority") {
		t.Errorf("the log does not name the second cluster: %s", said)
	}
}
