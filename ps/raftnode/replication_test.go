package raftnode

import (
	"io"
	"net"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/hashicorp/raft"

	"convoy/internal/cluster/rpc"
	"convoy/internal/test/testenv"
)

// exchangeOverSlowLink sends an RPC over a link of the given speed, as Raft's
// transport does. A speed of 0 means that the peer has vanished.
func exchangeOverSlowLink(linkTimeout *rpc.AdaptiveTimeout, bytes, bytesPerSecond int) (time.Duration, error) {
	near, far := net.Pipe()
	defer func() { _ = near.Close() }()
	go func() {
		if _, err := io.CopyN(io.Discard, far, int64(bytes)); err == nil && bytesPerSecond > 0 { // the buffers take it at once
			time.Sleep(time.Duration(bytes) * time.Second / time.Duration(bytesPerSecond))
			_, _ = far.Write([]byte{1}) // the sender may have given up
		}
	}()
	conn, startedAt := &byteDeadlineConn{Conn: near, linkTimeout: linkTimeout}, time.Now()
	err := conn.SetDeadline(startedAt.Add(baseRPCTimeout))
	for left := bytes; left > 0 && err == nil; left -= 256 << 10 {
		_, err = conn.Write(make([]byte, min(left, 256<<10)))
	}
	if err == nil {
		_, err = conn.Read(make([]byte, 1))
	}
	return time.Since(startedAt), err
}

func TestDeadlinesFollowTheBytes(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		const mbit, entry = 125_000, 2 << 20
		var link rpc.AdaptiveTimeout
		attempts := func(bytesPerSecond int) int {
			for n := 1; n < 10; n++ {
				if _, err := exchangeOverSlowLink(&link, entry, bytesPerSecond); err == nil {
					return n
				}
			}
			return -1
		}
		if got := []int{attempts(mbit), attempts(mbit / 10), attempts(mbit / 10)}; !slices.Equal(got, []int{1, 5, 1}) {
			t.Errorf("attempts at 1 Mbit/s, and twice at 100 kbit/s: %v", got)
		}
		if took, err := exchangeOverSlowLink(&link, 200, 0); err == nil || took > 2*baseRPCTimeout {
			t.Errorf("a heartbeat to a vanished peer takes %v: %v", took, err)
		}
		for range 4 {
			attempts(1000 * mbit)
		}
		if took, err := exchangeOverSlowLink(&link, 64<<20, 0); err == nil || took > time.Minute {
			t.Errorf("on a fast link, a snapshot to a vanished peer takes %v: %v", took, err)
		}
		time.Sleep(time.Hour) // for the receivers of the failed attempts
	})
}

// A breakingListener's connections break after each has carried some bytes.
type breakingListener struct {
	net.Listener
	bytesPerConn  int64
	receivedBytes atomic.Int64
}

type breakingConn struct {
	net.Conn
	limited       io.Reader
	receivedBytes *atomic.Int64
}

func (l *breakingListener) Accept() (net.Conn, error) {
	conn, err := l.Listener.Accept()
	return breakingConn{conn, io.LimitReader(conn, l.bytesPerConn), &l.receivedBytes}, err
}

func (c breakingConn) Read(b []byte) (int, error) {
	n, err := c.limited.Read(b)
	c.receivedBytes.Add(int64(n))
	return n, err
}

func TestAFollowerCatchesUpOnALinkThatKeepsBreaking(t *testing.T) {
	const entries, entryBytes = 24, 200 << 10
	g := startGroup(t)
	defer func() {
		for _, f := range g.nodes {
			f.kill()
		}
	}()
	g.elect("r1")
	leader := g.nodes["r1"]
	g.nodes["r3"].kill()
	if err := applyAll(leader.Node, slices.Repeat([]string{strings.Repeat("x", entryBytes)}, entries)...); err != nil {
		t.Fatal(err)
	}
	pretendTimeHasPassed := func() {
		leader.replication.update("r3", leader.Term(), func(p *followerProgress) { p.upToDateAt = p.upToDateAt.Add(-time.Hour) })
	}
	if pretendTimeHasPassed(); leader.LagOf("r3").MissingEntries < entries || leader.LagOf("r2") != (FollowerLag{}) {
		t.Errorf("r3 lags by %+v, and r2 by %+v", leader.LagOf("r3"), leader.LagOf("r2"))
	}

	link := &breakingListener{Listener: listen(t, g.members[2].RaftAddress), bytesPerConn: 3 * appendBatchBytes}
	g.open("r3", link)
	ctx, _ := testenv.PatientContext(t)
	for tick := time.Tick(10 * time.Millisecond); leader.LagOf("r3") != (FollowerLag{}); <-tick {
		if ctx.Err() != nil {
			t.Fatalf("r3 still lags by %+v", leader.LagOf("r3"))
		}
	}
	if got, want := g.nodes["r3"].raft.LastIndex(), leader.raft.LastIndex(); got != want || link.receivedBytes.Load() > 2*entries*entryBytes {
		t.Errorf("r3 has %d of %d entries, after receiving %d bytes", got, want, link.receivedBytes.Load())
	}
}

func TestABatchCommitsNothingBeyondItself(t *testing.T) {
	req := &raft.AppendEntriesRequest{PrevLogEntry: 10, PrevLogTerm: 1, LeaderCommitIndex: 99}
	for i := range uint64(5) {
		req.Entries = append(req.Entries, &raft.Log{Index: 11 + i, Term: 2 + i, Data: make([]byte, appendBatchBytes/2)})
	}
	for first, want := range map[int][4]uint64{0: {10, 1, 2, 12}, 2: {12, 3, 2, 14}, 4: {14, 5, 1, 99}} {
		b := batchFrom(req, first)
		if got := [4]uint64{b.PrevLogEntry, b.PrevLogTerm, uint64(len(b.Entries)), b.LeaderCommitIndex}; got != want {
			t.Errorf("from entry %d: previous index and term, entries and commit index are %v, want %v", first, got, want)
		}
	}
}
