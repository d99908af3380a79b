package coordinator

import (
	"context"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/encoding"
	protocodec "google.golang.org/grpc/encoding/proto"
	"google.golang.org/grpc/mem"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

const (
	// maxInFlightDatasetResponses limits how many responses with shards or images are in memory at a time.
	// It allows two for each of the minLeaderGradientFanInLimit workers that a job's memory estimate counts.
	maxInFlightDatasetResponses = 2 * minLeaderGradientFanInLimit
	// maxResponseSlotHoldTime is the longest time that one response occupies a download slot. Without it,
	// stalled receivers would block all other downloads. A much shorter time would free the slots of
	// responses that are still in memory.
	maxResponseSlotHoldTime = 10 * time.Second
)

// datasetResponseLimiter bounds the memory of the shard and image responses that are being sent to workers,
// however many workers ask. Each response occupies a slot of a semaphore. gRPC holds a response until
// the network has taken it, long after the handler has returned, and signals that only by freeing the
// encoded buffer. So datasetResponseLimiter is both an interceptor, which acquires the slot, and a codec,
// whose buffer releases the slot.
type datasetResponseLimiter struct {
	encoding.CodecV2
	slots chan struct{}
}

func newDatasetResponseLimiter(maxSlots int) datasetResponseLimiter {
	return datasetResponseLimiter{encoding.GetCodecV2(protocodec.Name), make(chan struct{}, maxSlots)}
}

// slotHoldingResponse is a gRPC response that occupies a download slot. It acts as the pool of its own
// encoded buffer, so it can release the slot when gRPC frees that buffer.
type slotHoldingResponse struct {
	mem.NopBufferPool
	response    proto.Message
	releaseSlot func()
}

// Put releases the download slot. gRPC calls Put when it has finished with the response's buffer.
func (r slotHoldingResponse) Put(*[]byte) { r.releaseSlot() }

// interceptUnary makes a request for a shard or for images wait for a download slot. Other requests
// pass straight through.
func (d datasetResponseLimiter) interceptUnary(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	_, shard := req.(*api.FetchShardRequest)
	if examples, _ := req.(*api.FetchExamplesRequest); !shard && !examples.GetImages() {
		return handler(ctx, req)
	}
	select {
	case d.slots <- struct{}{}:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	release := sync.OnceFunc(func() { <-d.slots })
	timer := time.AfterFunc(maxResponseSlotHoldTime, release)
	releaseSlot := func() { timer.Stop(); release() }
	resp, err := handler(ctx, req)
	if err != nil {
		releaseSlot()
		return nil, err
	}
	return slotHoldingResponse{response: resp.(proto.Message), releaseSlot: releaseSlot}, nil
}

// Marshal encodes a protobuf message. For a slotHoldingResponse, it returns a buffer that releases the
// download slot when gRPC frees it.
func (d datasetResponseLimiter) Marshal(v any) (mem.BufferSlice, error) {
	limited, ok := v.(slotHoldingResponse)
	if !ok {
		return d.CodecV2.Marshal(v)
	}
	b, err := proto.Marshal(limited.response)
	// gRPC never returns a small buffer to its pool, so the slot must be released here.
	if err != nil || mem.IsBelowBufferPoolingThreshold(cap(b)) {
		limited.releaseSlot()
	}
	return mem.BufferSlice{mem.NewBuffer(&b, limited)}, err
}
