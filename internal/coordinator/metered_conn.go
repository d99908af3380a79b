package coordinator

import (
	"context"
	"net"
	"sync"

	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/protobuf/proto"

	"convoy/internal/system/budget"
)

// A meteredConn is a gRPC client's connection that reports to the memory budget: its progress, the
// requests that are still arriving, and the responses that the client has not read yet.
type meteredConn struct {
	net.Conn
	account *budget.Peer
	// closed ends when the connection is closed.
	closed     context.Context
	markClosed context.CancelFunc

	mu sync.Mutex // guards the following fields
	// receivingCalls counts the calls that wait for their request, and arrivingBytes is about how much of
	// those requests has arrived. gRPC reports a message only when it is complete.
	receivingCalls, arrivingBytes int64
}

func (c *meteredConn) Read(b []byte) (int, error) {
	n, err := c.Conn.Read(b)
	c.account.Moved(n)
	c.updateArriving(0, int64(n))
	return n, err
}

func (c *meteredConn) Write(b []byte) (int, error) {
	n, err := c.Conn.Write(b) // gRPC writes at most 32 KiB at a time
	c.account.Moved(n)
	return n, err
}

func (c *meteredConn) Close() error {
	c.account.Close()
	c.markClosed()
	return c.Conn.Close()
}

func (c *meteredConn) beginReceiving() {
	c.account.BeginWait()
	c.updateArriving(1, 0)
}

func (c *meteredConn) endReceiving(requestBytes int64) {
	c.updateArriving(-1, -requestBytes)
	c.account.EndWait()
}

func (c *meteredConn) updateArriving(calls, bytes int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.receivingCalls += calls
	// The upper bound also removes the bytes of headers and of cancelled requests once no call is receiving.
	arriving := min(max(c.arrivingBytes+bytes, 0), c.receivingCalls*maxGRPCMessageBytes)
	if arriving != c.arrivingBytes {
		c.account.Charge(arriving - c.arrivingBytes)
		c.arrivingBytes = arriving
	}
}

// holdResponse records an encoded response until the returned function is called, or until the connection
// closes. It charges the response to the connection, unless a reservation covers it.
func (c *meteredConn) holdResponse(bytes int64, reservation *budget.Reservation) (release func()) {
	if reservation != nil {
		bytes = 0
	}
	c.account.BeginWait()
	c.account.Charge(bytes)
	stop := context.AfterFunc(c.closed, reservation.Release) // gRPC may drop a closed connection's buffers without freeing them
	return func() {
		stop()
		reservation.Release()
		c.account.Charge(-bytes)
		c.account.EndWait()
	}
}

// A meteredResponse is a response on its way from a handler to meteredCodec.
type meteredResponse struct {
	message     proto.Message
	conn        *meteredConn
	reservation *budget.Reservation // may be nil
}

// meteredCodec is gRPC's protobuf codec, extended for meteredResponse. gRPC holds a response until the
// network has taken it, long after the handler has returned, and signals that only by freeing the
// encoded buffer.
type meteredCodec struct{ encoding.CodecV2 }

func newMeteredCodec() meteredCodec { return meteredCodec{encoding.GetCodecV2(protocodec.Name)} }

// minPooledBufferBytes is the capacity from which gRPC returns a buffer to its pool.
const minPooledBufferBytes = 1<<10 + 1

func (c meteredCodec) Marshal(v any) (mem.BufferSlice, error) {
	response, isMetered := v.(meteredResponse)
	if !isMetered {
		return c.CodecV2.Marshal(v)
	}
	pool, size := mem.DefaultBufferPool(), proto.Size(response.message)
	buffer := pool.Get(max(size, minPooledBufferBytes))
	encoded, err := proto.MarshalOptions{UseCachedSize: true}.MarshalAppend((*buffer)[:0], response.message)
	if err != nil {
		response.reservation.Release()
		return nil, err
	}
	*buffer = encoded
	return mem.BufferSlice{mem.NewBuffer(buffer, notifyingPool{pool, response.conn.holdResponse(int64(size), response.reservation)})}, nil
}

// notifyingPool is the pool of a single buffer. It calls onPut when gRPC frees that buffer.
type notifyingPool struct {
	mem.BufferPool
	onPut func()
}

func (p notifyingPool) Put(buffer *[]byte) {
	p.BufferPool.Put(buffer)
	p.onPut()
}
