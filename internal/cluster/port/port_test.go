package port

import (
	"bytes"
	"context"
	"crypto/tls"
	"errors"
	"io"
	"net"
	"slices"
	"sync"
	"testing"

	"convoy/internal/test/testenv"
)

// scripted is a caller that has sent some bytes and then hung up.
type scripted struct {
	net.Conn
	in  io.Reader
	out bytes.Buffer
}

func (s *scripted) Read(b []byte) (int, error)  { return s.in.Read(b) }
func (s *scripted) Write(b []byte) (int, error) { return s.out.Write(b) }

func hello(protocols ...string) []byte {
	s := &scripted{in: &bytes.Buffer{}}
	_ = tls.Client(s, &tls.Config{InsecureSkipVerify: true, NextProtos: protocols}).Handshake() // there is no server
	return s.out.Bytes()
}

// FuzzPeek checks that the port answers nothing, reads a bounded amount, and loses no byte. A relay
// to a pipe of NATS also relies on this: only a TLS handshake record chooses a protocol.
func FuzzPeek(f *testing.F) {
	for _, seed := range [][]byte{hello(), hello("h2"), hello("other", string(NATS)), hello(string(JoinWithToken))[:100], []byte("CONNECT {}\r\nSUB > 1\r\n"), bytes.Repeat([]byte{22, 3, 1, 0, 1, 1}, 9000)} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, sent []byte) {
		s := &scripted{in: bytes.NewReader(sent)}
		offered, seen := peekClientHello(s)
		if s.out.Len() > 0 || len(seen) > maxClientHelloBytes || len(offered) > 0 && sent[0] != 22 {
			t.Fatalf("wrote %d bytes and read %d, and found %q", s.out.Len(), len(seen), offered)
		}
		if got, _ := io.ReadAll(&replayConn{s, seen}); !bytes.Equal(got, sent) {
			t.Fatalf("a handler reads %d bytes of %d", len(got), len(sent))
		}
	})
}

func TestEachProtocolGetsItsConnections(t *testing.T) {
	l := testenv.ListenReserved(t)
	p := NewMux(l)
	echo := func(name string, conn net.Conn) {
		_, _ = io.WriteString(conn, name)
		_, _ = io.Copy(conn, conn)
	}
	var running sync.WaitGroup
	p.Handle(GRPC, func(_ context.Context, conn net.Conn) { echo("G", conn) })
	p.HandleWithProxy(NATS, func(context.Context) (net.Conn, error) {
		near, far := net.Pipe()
		running.Go(func() { echo("N", far) })
		return near, nil
	})
	raft := p.Listen(Raft)
	running.Go(func() {
		if conn, err := raft.Accept(); err == nil {
			echo("R", conn)
		}
	})
	ctx, stop := context.WithCancel(t.Context())
	running.Go(func() { p.Serve(ctx) })
	defer running.Wait()
	defer stop()

	silent, err := net.Dial("tcp", l.Addr().String()) // it delays no other caller, nor the end
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { closeQuietly(silent) })
	for _, c := range []struct {
		want string
		sent []byte
	}{
		{"G", hello("h2")},
		{"G", hello()},
		{"G", hello(string(JoinWithToken))},
		{"G", []byte("PRI * HTTP/2.0\r\n")},
		{"N", hello("other", string(NATS))},
		{"R", hello(string(Raft))},
	} {
		conn, err := net.Dial("tcp", l.Addr().String())
		if err != nil {
			t.Fatal(err)
		}
		sent := append(c.sent, "and more"...)
		got := make([]byte, 1+len(sent))
		_, err = conn.Write(sent)
		if _, failed := io.ReadFull(conn, got); errors.Join(err, failed) != nil || !slices.Equal(got, append([]byte(c.want), sent...)) {
			t.Errorf("handler %q, want %q and all bytes: %v", got[:1], c.want, errors.Join(err, failed))
		}
		closeQuietly(conn)
	}
}
