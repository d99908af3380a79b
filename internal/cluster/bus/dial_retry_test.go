package bus

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"go.uber.org/zap"
	"go.uber.org/zap/zapcore"
	"go.uber.org/zap/zaptest/observer"

	"convoy/internal/test/testenv"
)

// dialAbsentServer calls DialWithRetry for a port without a server. It returns once DialWithRetry has
// logged that it waits.
func dialAbsentServer(ctx context.Context, t *testing.T, port int) <-chan error {
	t.Helper()
	core, lines := observer.New(zap.WarnLevel)
	logged, ended := make(chan struct{}, 1), make(chan error, 1)
	log := zap.New(core, zap.Hooks(func(e zapcore.Entry) error {
		if e.Message == "waiting for NATS" {
			logged <- struct{}{}
		}
		return nil
	}))
	go func() {
		n, err := DialWithRetry(ctx, Options{URLs: []string{fmt.Sprintf("127.0.0.1:%d", port)}, DialTimeout: 300 * time.Millisecond, Log: log})
		if err == nil {
			err = n.Close()
		}
		ended <- err
	}()
	select {
	case <-logged:
	case err := <-ended:
		t.Fatalf("it did not wait: %v", err)
	}
	if line := fmt.Sprint(lines.All()[0].ContextMap()); !strings.Contains(line, fmt.Sprint(port)) {
		t.Errorf("the log does not say what it waits for: %s", line)
	}
	return ended
}

// With a real clock, a short attempt can time out before the rejection arrives.
func TestAwaitLogsTheCause(t *testing.T) {
	address := testenv.ReserveAddress(t)
	synctest.Test(t, func(t *testing.T) {
		core, lines := observer.New(zap.WarnLevel)
		ctx, cancel := context.WithTimeout(t.Context(), 2*firstDialTimeout)
		defer cancel()
		refuse := func() (net.Conn, error) { return nil, errors.New("connection refused") }
		_, err := DialWithRetry(ctx, Options{URLs: []string{address}, DialInProcess: refuse, Log: zap.New(core)})
		waits := lines.FilterMessage("waiting for NATS").All()
		if err == nil || len(waits) == 0 || !strings.Contains(fmt.Sprint(waits[0].ContextMap()), "refused") {
			t.Errorf("error %v and log %v, want the cause in the log", err, waits)
		}
		time.Sleep(time.Minute) // the last attempt ends by itself
	})
}

func TestAwaitConnectsToALateServer(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer cancel()
	port := testenv.ReservePort(t)
	ended := dialAbsentServer(ctx, t, port)
	defer startServer(t, port).stop()
	if err := <-ended; err != nil {
		t.Error(err)
	}
}

func TestAwaitEndsWithItsContext(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithCancel(t.Context())
	ended := dialAbsentServer(ctx, t, testenv.ReservePort(t))
	cancel()
	if err := <-ended; !errors.Is(err, context.Canceled) {
		t.Error(err)
	}
}

func TestAwaitEndsIfTheServerRefuses(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer cancel()
	port := testenv.ReservePort(t)
	ended := dialAbsentServer(ctx, t, port)
	s, err := server.NewServer(&server.Options{Host: "127.0.0.1", Port: port, NoSigs: true, NoLog: true, Username: "me", Password: "secret"})
	if err != nil {
		t.Fatal(err)
	}
	s.Start()
	defer s.WaitForShutdown()
	defer s.Shutdown()
	if err := <-ended; err == nil || !strings.Contains(err.Error(), "correct them in --nats") {
		t.Errorf("error %v, want the cause and the remedy", err)
	}
}
