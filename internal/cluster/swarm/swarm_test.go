package swarm

import (
	"bytes"
	"context"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"maps"
	"math/rand/v2"
	"net"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/grpc/status"
	"google.golang.org/grpc/test/bufconn"

	"convoy/api"
	"convoy/digest"
)

const testPieces, testPiece = 12, 10_000

// memory is a PieceStore.
type memory map[int][]byte

func (memory) Prepare(*api.SwarmHead) error { return nil }

func (m memory) PutPiece(piece int, data []byte) error {
	if m[piece] != nil {
		return errors.New("it is put twice")
	}
	m[piece] = slices.Clone(data)
	return nil
}

func (m memory) AppendPiece(buffer []byte, piece int) []byte { return append(buffer, m[piece]...) }

// A rig has a coordinator with one swarm, and workers that reach each other through pipes.
type rig struct {
	api.UnimplementedSwarmsServer
	t           *testing.T
	swarm       *Swarm
	pieces      memory
	coordinator *grpc.ClientConn
	sent, wrong atomic.Int64

	// answers has what listens at each address. Calls to others get no answer.
	answers sync.Map
}

// inRig runs a test with a fake clock.
func inRig(t *testing.T, test func(*rig)) {
	synctest.Test(t, func(t *testing.T) {
		r := &rig{t: t, pieces: memory{}}
		random := rand.NewChaCha8([32]byte{})
		for piece := range testPieces {
			r.pieces[piece] = make([]byte, testPiece)
			_, _ = random.Read(r.pieces[piece]) // it never fails
		}
		r.swarm = New(&api.SwarmHead{Name: "test"}, func(piece int) ([]byte, error) { return r.pieces[piece], nil })
		listener, server := bufconn.Listen(1<<20), grpc.NewServer()
		api.RegisterSwarmsServer(server, r)
		go func() { _ = server.Serve(listener) }() // until Stop
		var err error
		r.coordinator, err = grpc.NewClient("passthrough:///test", grpc.WithTransportCredentials(insecure.NewCredentials()),
			grpc.WithContextDialer(func(context.Context, string) (net.Conn, error) { return listener.Dial() }))
		if err != nil {
			t.Fatal(err)
		}
		test(r)
		_ = r.coordinator.Close()
		server.Stop()
		time.Sleep(2 * pieceTransferTimeout) // for idle connections, and the last tick
	})
}

func (r *rig) JoinSwarm(stream JoinStream) error {
	first, err := stream.Recv()
	if err != nil {
		return err
	}
	return r.swarm.Serve(stream.Context(), stream, Source{first.Wanted.Worker, first.Wanted.Address}, func(bytes int) { r.sent.Add(int64(bytes)) })
}

// publish adds all pieces to the swarm, with a pause before each.
func (r *rig) publish(pause time.Duration) {
	for piece := range testPieces {
		time.Sleep(pause)
		r.swarm.AddPiece(digest.Of(r.pieces[piece]), testPiece)
	}
	r.swarm.Seal(nil)
}

func (r *rig) newPeer() *LocalPeer {
	return &LocalPeer{OnPieceSent: func(int) {}, OnCorruptPiece: func(Source) { r.wrong.Add(1) }, Dial: func(ctx context.Context, from Source) (net.Conn, error) {
		answer, listens := r.answers.Load(from.Address)
		if !listens {
			<-ctx.Done()
			return nil, ctx.Err()
		}
		near, far := net.Pipe()
		go func() {
			answer.(func(net.Conn))(far)
			_ = far.Close()
		}()
		return near, nil
	}}
}

// fetch runs a worker, and checks what it gets.
func (r *rig) fetch(name string) *PieceServer {
	p, got := r.newPeer(), memory{}
	r.answers.Store(name, p.ServeConn)
	loan, err := p.Fetch(r.t.Context(), r.coordinator, &api.SwarmWanted{Worker: name, Address: name}, got)
	if err != nil || !maps.EqualFunc(got, r.pieces, bytes.Equal) {
		r.t.Errorf("%s has %d of %d pieces, or wrong ones: %v", name, len(got), testPieces, err)
	}
	return loan
}

// crowd runs n workers at the same time.
func (r *rig) crowd(n int) {
	var all sync.WaitGroup
	for i := range n {
		all.Go(func() { r.fetch(fmt.Sprint("w", i)) })
	}
	all.Wait()
}

func (r *rig) copies() float64 { return float64(r.sent.Load()) / (testPieces * testPiece) }

func TestOneCopyForAll(t *testing.T) {
	for _, pause := range []time.Duration{0, time.Second} {
		inRig(t, func(r *rig) {
			go r.publish(pause)
			if r.crowd(20); r.copies() != 1 {
				t.Errorf("with a piece every %v, the coordinator sends %.2f copies", pause, r.copies())
			}
		})
	}
}

// TestBadSources: the only worker that has the pieces fails in some way.
func TestBadSources(t *testing.T) {
	half := func(conn net.Conn) {
		_, _ = io.ReadFull(conn, make([]byte, 5+len("test")))
		_, _ = conn.Write(append(binary.LittleEndian.AppendUint32(nil, testPiece), make([]byte, testPiece/2)...))
	}
	giving := func(piece []byte) func(net.Conn) {
		return (&LocalPeer{OnPieceSent: func(int) {}, ReadPieceFallback: func(buffer []byte, _ string, _ int) []byte { return append(buffer, piece...) }}).ServeConn
	}
	for name, answer := range map[string]func(net.Conn){
		"closed port":   nil,
		"wrong pieces":  giving(make([]byte, testPiece)),
		"huge pieces":   giving(make([]byte, MaxPieceBytes+1)),
		"no pieces":     giving(nil),
		"dies midway":   half,
		"stalls midway": func(conn net.Conn) { half(conn); _, _ = io.Copy(io.Discard, conn) },
		"trickles": func(conn net.Conn) {
			half(conn)
			for err := error(nil); err == nil; _, err = conn.Write([]byte{0}) {
				time.Sleep(connIdleTimeout / 2)
			}
		},
	} {
		inRig(t, func(r *rig) {
			r.publish(0)
			if r.swarm.AddSeeders([]Source{{"bad", "bad"}}); answer != nil {
				r.answers.Store("bad", answer)
			}
			begun := time.Now()
			r.crowd(5)
			if took := time.Since(begun); took > time.Second || r.copies() > 2 || (r.wrong.Load() > 0) != (name == "wrong pieces") {
				t.Errorf("%s: %v, %.2f copies from the coordinator, %d wrong pieces", name, took, r.copies(), r.wrong.Load())
			}
		})
	}
}

func TestALoanEnds(t *testing.T) {
	inRig(t, func(r *rig) {
		r.publish(0)
		first, second := r.fetch("first"), r.fetch("second")
		if r.copies() != 1 {
			t.Errorf("the coordinator sends %.2f copies, although a worker has the pieces", r.copies())
		}
		first.Stop()
		second.Stop()
		if r.fetch("third"); r.copies() != 2 {
			t.Errorf("the coordinator sends %.2f copies, although no worker has the pieces any more", r.copies())
		}
	})
}

func TestCoordinatorFails(t *testing.T) {
	for want, fail := range map[codes.Code]func(*rig){
		codes.Aborted: func(r *rig) { r.swarm.Seal(status.Error(codes.Aborted, "no more")) },
		codes.Unknown: func(r *rig) { r.swarm.AddPiece(digest.Sum{1}, testPiece) }, // its own piece is damaged
	} {
		inRig(t, func(r *rig) {
			time.AfterFunc(time.Second, func() { fail(r) })
			p := r.newPeer()
			if _, err := p.Fetch(r.t.Context(), r.coordinator, &api.SwarmWanted{Worker: "w"}, memory{}); status.Code(err) != want || len(p.pieceServers) > 0 {
				t.Errorf("%v and %d loans, want %v and none", err, len(p.pieceServers), want)
			}
		})
	}
}

func TestReportWithoutOrder(t *testing.T) {
	inRig(t, func(r *rig) {
		stream, err := api.NewSwarmsClient(r.coordinator).JoinSwarm(r.t.Context())
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(stream.Send(&api.SwarmRequest{Wanted: &api.SwarmWanted{Worker: "w"}}), stream.Send(&api.SwarmRequest{}))
		for err == nil {
			_, err = stream.Recv()
		}
		if status.Code(err) != codes.InvalidArgument {
			t.Error(err)
		}
	})
}

func TestCallersAreBounded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		p := &LocalPeer{}
		var open atomic.Int64
		for range 3 * maxInboundConns {
			_, far := net.Pipe()
			open.Add(1)
			go func() { p.ServeConn(far); open.Add(-1) }()
			synctest.Wait()
		}
		busy := open.Load()
		time.Sleep(2 * connIdleTimeout)
		if busy != maxInboundConns || open.Load() != 0 {
			t.Errorf("%d connections are answered, and %d idle ones; want %d and none", busy, open.Load(), maxInboundConns)
		}
	})
}
