package raftnode

import (
	"net"
	"time"

	"convoy/internal/cluster/rpc"
)

// Raft's transport gives every RPC the same timeout, and repeats an RPC that
// has timed out. On a slow link it would send the same entries for ever. So the
// connections extend an RPC's deadline as its bytes are written.
const (
	// baseRPCTimeout is the time that an RPC gets besides the time for its bytes.
	// It covers the round trip and the recipient's write to disk.
	baseRPCTimeout = 2 * time.Second
	// timePerByte is the time that each byte of an RPC gets at first. It suits
	// links of 1 Mbit/s or more. Slower links get more after a timeout.
	timePerByte = 8 * time.Microsecond
	// maxBytesInTransit is the most data that is assumed to wait in the buffers
	// of the kernel and the network. Earlier bytes have arrived, so their unused
	// time does not delay the detection of a lost peer during a large snapshot.
	maxBytesInTransit = 4 << 20
	// minBytesToJudgeLink is the size from which an RPC's duration shows the
	// link's bandwidth rather than its round trip or the recipient's health.
	minBytesToJudgeLink = 8 << 10
)

// A byteDeadlineConn is an outgoing Raft connection whose deadline follows the
// bytes that are written. Raft's transport calls SetDeadline at the start of
// each RPC, and uses a connection for one RPC at a time.
type byteDeadlineConn struct {
	net.Conn
	// linkTimeout scales timePerByte. All connections to one address share it.
	linkTimeout *rpc.AdaptiveTimeout

	// These fields describe the current RPC.
	startedAt, deadline time.Time
	writtenBytes        int
}

func (c *byteDeadlineConn) SetDeadline(t time.Time) error {
	c.startedAt, c.deadline, c.writtenBytes = time.Now(), t, 0
	return c.Conn.SetDeadline(t)
}

func (c *byteDeadlineConn) Write(b []byte) (int, error) {
	perByte := c.linkTimeout.Scale(timePerByte)
	c.writtenBytes += len(b)
	c.deadline = c.deadline.Add(time.Duration(len(b)) * perByte)
	if latest := time.Now().Add(baseRPCTimeout + time.Duration(max(len(b), maxBytesInTransit))*perByte); c.deadline.After(latest) {
		c.deadline = latest
	}
	if err := c.Conn.SetDeadline(c.deadline); err != nil {
		return 0, err
	}
	n, err := c.Conn.Write(b)
	if isNetTimeout(err) {
		c.recordDuration()
	}
	return n, err
}

func (c *byteDeadlineConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	if err == nil || isNetTimeout(err) {
		c.recordDuration()
	}
	return n, err
}

// recordDuration adapts the link's timeout to the current RPC, which has got
// its response or has timed out.
func (c *byteDeadlineConn) recordDuration() {
	if c.writtenBytes >= minBytesToJudgeLink {
		c.linkTimeout.Record(time.Since(c.startedAt), c.deadline.Sub(c.startedAt))
	}
	c.writtenBytes = 0
}
