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
	// maxDownloads is how many answers with shards or images may be in memory: two for each worker
	// that the estimate of a job's memory counts.
	maxDownloads = 2 * leastSummed
	// downloadLimit is how long an answer counts at most, so that stalled receivers block nobody.
	downloadLimit = 10 * time.Second
)

// downloads bounds the memory of data that is on its way to workers, however many ask. gRPC keeps
// an answer until the link has taken it, long after its handler has returned. Only the answer's
// buffer learns when that is, so downloads is a codec too.
type downloads struct {
	encoding.CodecV2
	turns chan struct{}
}

func newDownloads(most int) downloads {
	return downloads{encoding.GetCodecV2(protocodec.Name), make(chan struct{}, most)}
}

// download is an answer that has a turn. As the pool of its own buffer, it ends the turn.
type download struct {
	mem.NopBufferPool
	answer proto.Message
	end    func()
}

// Put ends the turn.
func (d download) Put(*[]byte) { d.end() }

// limit lets a call for data wait for a turn.
func (d downloads) limit(ctx context.Context, req any, _ *grpc.UnaryServerInfo, handler grpc.UnaryHandler) (any, error) {
	_, shard := req.(*api.FetchShardRequest)
	if examples, _ := req.(*api.FetchExamplesRequest); !shard && !examples.GetImages() {
		return handler(ctx, req)
	}
	select {
	case d.turns <- struct{}{}:
	case <-ctx.Done():
		return nil, status.FromContextError(ctx.Err()).Err()
	}
	release := sync.OnceFunc(func() { <-d.turns })
	timer := time.AfterFunc(downloadLimit, release)
	end := func() { timer.Stop(); release() }
	answer, err := handler(ctx, req)
	if err != nil {
		end()
		return nil, err
	}
	return download{answer: answer.(proto.Message), end: end}, nil
}

// Marshal encodes a message or a download.
func (d downloads) Marshal(v any) (mem.BufferSlice, error) {
	own, is := v.(download)
	if !is {
		return d.CodecV2.Marshal(v)
	}
	b, err := proto.Marshal(own.answer)
	if err != nil || mem.IsBelowBufferPoolingThreshold(cap(b)) { // gRPC does not give a small buffer back
		own.end()
	}
	return mem.BufferSlice{mem.NewBuffer(&b, own)}, err
}
