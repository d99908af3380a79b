package port

import (
	"context"
	"crypto/tls"
	"io"
	"net"
	"sync"
	"testing"

	"convoy/internal/system/lobby"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// TestRelayedMembersAreNotDisplaced: the relay notices that the server has accepted a key.
func TestRelayedMembersAreNotDisplaced(t *testing.T) {
	skip.Long(t)
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	authority, err := keys.Init(t.TempDir())
	must(err)
	dir, err := authority.Add(keys.Identity{Role: keys.Coordinator, Name: "a"}, keys.DefaultLifetime)
	must(err)
	ring, err := keys.Open(dir)
	must(err)
	l := testenv.ListenReserved(t)
	p := NewMux(l)
	var running sync.WaitGroup
	p.HandleWithProxy(NATS, func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		server := tls.Server(far, ring.Config(keys.Coordinator))
		running.Go(func() { _, _ = io.Copy(server, server) })
		return near, nil
	})
	ctx, stop := context.WithCancel(t.Context())
	running.Go(func() { p.Serve(ctx) })
	defer running.Wait()
	defer stop()

	var members []net.Conn
	echo := func(conn net.Conn) {
		_, err := conn.Write([]byte{1})
		must(err)
		_, err = conn.Read(make([]byte, 1))
		must(err)
	}
	for range lobby.MostOfOne() + 1 {
		conn, err := tls.Dial("tcp", l.Addr().String(), NATS.SetALPN(ring.Config(keys.Coordinator)))
		must(err)
		defer closeQuietly(conn)
		echo(conn)
		members = append(members, conn)
	}
	for _, conn := range members {
		echo(conn)
	}
}

func TestOnlyAWholeEncryptedRecordCounts(t *testing.T) {
	var r tlsRecordScanner
	sent := append(hello("h2"), 20, 3, 3, 0, 1, 23, 23, 3, 3, 0, 2, 0, 0)
	for i := range sent {
		if got := r.scanForEncryptedRecord(sent[i : i+1]); got != (i == len(sent)-1) {
			t.Fatalf("byte %d of %d: %v", i, len(sent), got)
		}
	}
}
