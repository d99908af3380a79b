package stream

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sort"
	"sync"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/cluster/place"
	"convoy/internal/data/core"
)

const (
	// initialCallTimeout is the first deadline of a gRPC call for examples. The
	// deadline doubles whenever all coordinators have failed, so that calls
	// over slow links eventually succeed.
	initialCallTimeout = 5 * time.Second
	// maxCallTimeout caps the doubling deadline of a gRPC call for examples,
	// which bounds the delay that a hung coordinator causes.
	maxCallTimeout = 80 * time.Second
	// failedSourceBackoff is how long a source of examples is avoided after it has
	// failed. During that time a coordinator is asked last, and a dataset's
	// folder or S3 prefix is not read.
	failedSourceBackoff = 10 * time.Second
)

// A fetchedExample is the data that a coordinator has sent for one dataset example:
// its label and, if requested, its digest, its position in a shard and its
// image.
type fetchedExample struct {
	label    int
	imageRef place.ImageRef
	image    []byte
}

// An exampleDetailLevel selects how much of each example is fetched: only the label,
// also the image's digest, or additionally either the image's position in its
// shard or the image itself.
type exampleDetailLevel int

const (
	fetchLabels exampleDetailLevel = iota
	fetchLabelsAndDigests
	// fetchImageByteRanges fetches each example's label and digest, and the byte range
	// of its image within the shard.
	fetchImageByteRanges
	fetchImages
)

// A fetcher downloads examples from any coordinator, and verifies them. It is
// safe for concurrent use: mu guards the record of failures, the call timeout
// and the round-robin counter.
type fetcher struct {
	manifest         *core.Manifest
	coordinatorConns func() []grpc.ClientConnInterface
	shardsBySplit    map[string][]core.Shard

	mu                sync.Mutex
	failedAtByConn    map[grpc.ClientConnInterface]time.Time
	callTimeout       time.Duration
	roundRobinCounter int
}

func newFetcher(m *core.Manifest, coordinatorConns func() []grpc.ClientConnInterface) *fetcher {
	f := &fetcher{manifest: m, coordinatorConns: coordinatorConns, shardsBySplit: map[string][]core.Shard{}, failedAtByConn: map[grpc.ClientConnInterface]time.Time{}, callTimeout: initialCallTimeout}
	for _, s := range m.Shards {
		f.shardsBySplit[s.Split] = append(f.shardsBySplit[s.Split], s)
	}
	return f
}

// fetch asks one coordinator after the other for the given examples of a
// dataset split, until a coordinator returns them all intact.
func (f *fetcher) fetch(ctx context.Context, split string, indices []int, level exampleDetailLevel) ([]fetchedExample, error) {
	request := f.buildRequest(split, indices, level)
	conns, timeout := f.orderCoordinators()
	var errs []error
	for _, conn := range conns {
		call, cancel := context.WithTimeout(ctx, timeout)
		reply, err := api.NewExamplesClient(conn).FetchExamples(call, request)
		cancel()
		var got []fetchedExample
		if err == nil {
			got, err = f.verifyResponse(split, request, reply, len(indices), level)
		}
		f.recordCallError(conn, err)
		if err == nil {
			return got, nil
		}
		errs = append(errs, errors.New(status.Convert(err).Message()))
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.callTimeout = min(2*timeout, maxCallTimeout)
	return nil, cmp.Or(ctx.Err(), errors.Join(errs...))
}

func (f *fetcher) buildRequest(split string, indices []int, level exampleDetailLevel) *api.FetchExamplesRequest {
	request, shards, last := &api.FetchExamplesRequest{Digests: level >= fetchLabelsAndDigests, Spans: level == fetchImageByteRanges, Images: level == fetchImages}, f.shardsBySplit[split], -1
	for _, i := range indices {
		at := sort.Search(len(shards), func(k int) bool { return shards[k].First > i }) - 1
		if at != last {
			sum := shards[at].Digest()
			request.Shards, last = append(request.Shards, &api.ShardExamples{Sha256: sum[:]}), at
		}
		wanted := request.Shards[len(request.Shards)-1]
		wanted.Examples = append(wanted.Examples, uint32(i-shards[at].First))
	}
	return request
}

// orderCoordinators returns the coordinators in the order in which to try them,
// and the timeout of each call. The order is round robin, which spreads the
// load. Coordinators that have just failed come last, because a hung
// coordinator would otherwise delay a share of all calls.
func (f *fetcher) orderCoordinators() ([]grpc.ClientConnInterface, time.Duration) {
	conns := f.coordinatorConns()
	f.mu.Lock()
	defer f.mu.Unlock()
	f.roundRobinCounter++
	first := f.roundRobinCounter % len(conns)
	conns = slices.Concat(conns[first:], conns[:first])
	for conn, at := range f.failedAtByConn {
		if time.Since(at) > failedSourceBackoff {
			delete(f.failedAtByConn, conn)
		}
	}
	slices.SortStableFunc(conns, func(a, b grpc.ClientConnInterface) int { return f.failedAtByConn[a].Compare(f.failedAtByConn[b]) })
	return conns, f.callTimeout
}

func (f *fetcher) recordCallError(conn grpc.ClientConnInterface, err error) {
	if err != nil {
		f.mu.Lock()
		defer f.mu.Unlock()
		f.failedAtByConn[conn] = time.Now()
	}
}

// verifyResponse returns the examples in a coordinator's response. It returns
// an error if the response is incomplete, a label or size contradicts the
// dataset's manifest, or an image does not match its digest.
func (f *fetcher) verifyResponse(split string, request *api.FetchExamplesRequest, reply *api.FetchExamplesResponse, exampleCount int, level exampleDetailLevel) ([]fetchedExample, error) {
	if !isResponseComplete(reply, exampleCount, level) {
		return nil, fmt.Errorf("a coordinator sent an incomplete answer for %d examples", exampleCount)
	}
	labelCount, all := core.LabelsIn(*f.manifest), make([]fetchedExample, exampleCount)
	for k := range all {
		e, intact := fetchedExample{label: int(reply.Labels[k])}, int(reply.Labels[k]) < labelCount
		if level >= fetchLabelsAndDigests && intact {
			e.imageRef.ImageDigest, intact = digest.FromBytes(reply.Digests[k])
		}
		if level == fetchImageByteRanges && intact {
			e.imageRef.Offset, e.imageRef.Size = int(reply.Offsets[k]), int(reply.Sizes[k])
			intact = f.isValidImageSize(split, e.imageRef.Size)
		}
		if level == fetchImages && intact {
			e.image = reply.Images[k]
			intact = digest.Of(e.image) == e.imageRef.ImageDigest && f.isValidImageSize(split, len(e.image))
		}
		if !intact {
			return nil, errors.New("a coordinator sent a damaged example")
		}
		all[k] = e
	}
	k := 0
	for _, shard := range request.Shards {
		for _, i := range shard.Examples {
			all[k].imageRef.ShardDigest, all[k].imageRef.IndexInShard = digest.Sum(shard.Sha256), int(i)
			k++
		}
	}
	return all, nil
}

// isValidImageSize reports whether a stored image of this many bytes is
// possible in the given split, according to the dataset's manifest.
func (f *fetcher) isValidImageSize(split string, bytes int) bool {
	if split == core.NumbersSplit {
		return bytes == core.PageBytes
	}
	fitsInShard := 0 < bytes && bytes <= core.MaxShardBytes
	return bytes == f.manifest.ImageBytes() || f.manifest.HasPhotos() && fitsInShard
}

func isResponseComplete(reply *api.FetchExamplesResponse, exampleCount int, level exampleDetailLevel) bool {
	switch {
	case len(reply.Labels) != exampleCount:
		return false
	case level >= fetchLabelsAndDigests && len(reply.Digests) != exampleCount:
		return false
	case level == fetchImages:
		return len(reply.Images) == exampleCount
	case level == fetchImageByteRanges:
		return len(reply.Offsets) == exampleCount && len(reply.Sizes) == exampleCount
	}
	return true
}
