package stories

import (
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"convoy/client"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/port"
	"convoy/internal/cluster/rpc"
	"convoy/internal/system/lobby"
	"convoy/internal/system/sleep"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/test/clustertest"
	"convoy/test/testkeys"
)

// helloOnly sends a ClientHello, and reads no answer.
type helloOnly struct{ net.Conn }

func (helloOnly) Read([]byte) (int, error) { return 0, io.EOF }

// stall opens more connections than the limit, which stop before or within their handshakes. It checks
// that the server closes the surplus before the 10 seconds that a handshake may take.
func stall(t *testing.T, address string, protocol port.Protocol) {
	const surplus = 50
	var reading sync.WaitGroup
	var early atomic.Int32
	enough, deadline := make(chan struct{}), time.Now().Add(9*time.Second)
	t.Cleanup(reading.Wait)
	for range lobby.MostOfOne() + surplus {
		conn, err := net.Dial("tcp", address)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = conn.Close() })
		if protocol != "" {
			_ = tls.Client(helloOnly{conn}, protocol.SetALPN(&tls.Config{InsecureSkipVerify: true, CurvePreferences: []tls.CurveID{tls.X25519}})).Handshake() // it reads nothing
		}
		reading.Go(func() {
			_ = conn.SetReadDeadline(deadline) // the read fails too
			if _, err := io.Copy(io.Discard, conn); !errors.Is(err, os.ErrDeadlineExceeded) && early.Add(1) == surplus {
				close(enough)
			}
		})
	}
	select {
	case <-enough:
	case <-time.After(time.Until(deadline)):
		t.Errorf("%s, protocol %q: %d connections were closed, want %d", address, protocol, early.Load(), surplus)
	}
}

// TestIdleConnectionsLockNobodyOut is not parallel, because a process has one lobby.
func TestIdleConnectionsLockNobodyOut(t *testing.T) {
	skip.Long(t)
	must, authority := (&clustertest.Cluster{T: t}).Must, testkeys.New(t)
	address := serveAlone(t, authority, "127.0.0.1:0")
	ctx, stop := context.WithTimeout(t.Context(), testenv.PatienceLimit)
	defer stop()

	ring := authority.Key(keys.Worker, "w")
	connect := func(id string) {
		transport, err := bus.DialWithRetry(ctx, bus.Options{TLSKeys: ring, WorkerID: id, DialTimeout: testenv.PatienceLimit, RelayAddresses: func() []string { return []string{address} }})
		must(err, "connect to NATS")
		must(transport.Close(), "close the transport")
		cl, err := client.Dial(address, client.Options{Keys: ring, Timeout: testenv.PatienceLimit})
		must(err, "dial")
		must(errors.Join(cl.Health(ctx), cl.Close()), "call the coordinator")
	}
	for _, protocol := range []port.Protocol{"", port.GRPC, port.Raft, port.NATS, port.NATSRoute, port.JoinWithToken} {
		stall(t, address, protocol)
	}
	connect("w-1")

	var crowd sync.WaitGroup
	for range 2 * lobby.MostOfOne() {
		crowd.Go(func() {
			for err := greeted(ctx, address, ring); err != nil; err = greeted(ctx, address, ring) {
				if !sleep.For(ctx, 200*time.Millisecond) {
					t.Errorf("one of a crowd does not get in: %v", err)
					return
				}
			}
		})
	}
	crowd.Wait()
}

// greeted connects to the gRPC server, and returns nil once that has accepted the key.
func greeted(ctx context.Context, address string, ring *keys.Ring) error {
	raw, err := rpc.DialTCP(ctx, address)
	if err != nil {
		return err
	}
	conn, err := ring.Handshake(ctx, tls.Client(raw, port.GRPC.SetALPN(ring.Config(keys.Coordinator))))
	if err != nil {
		return err
	}
	_, err = conn.Read(make([]byte, 1))
	return errors.Join(err, conn.Close())
}

func TestIdleConnectionsAtSeparatePorts(t *testing.T) {
	skip.Long(t)
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Keys: true, Steady: true})
	stall(t, c.Members[0].Address, "")
	stall(t, c.Members[0].RaftAddress, "")
	c.WaitDone(c.Submit(clustertest.Job(1, 1), clustertest.Small()))
}
