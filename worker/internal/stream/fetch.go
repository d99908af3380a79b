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
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/cluster/place"
	"convoy/data/core"
	"convoy/digest"
)

const (
	// A call's time limit doubles from firstLimit to lastLimit while calls fail, for slow links.
	firstLimit, lastLimit = 5 * time.Second, 80 * time.Second
	// avoidFor is how long a coordinator is asked last after it has failed.
	avoidFor = 10 * time.Second
	// probeLimit is how long a coordinator may take to say that it streams.
	probeLimit = time.Second
)

// Offered reports whether coordinators stream examples. It is false if any has an earlier release,
// because that one may be the last that answers.
func Offered(ctx context.Context, replicas []grpc.ClientConnInterface) bool {
	ctx, cancel := context.WithTimeout(ctx, probeLimit)
	defer cancel()
	answers := make([]codes.Code, len(replicas))
	var asked sync.WaitGroup
	for i, conn := range replicas {
		asked.Go(func() {
			_, err := api.NewExamplesClient(conn).FetchExamples(ctx, &api.FetchExamplesRequest{})
			answers[i] = status.Code(err)
		})
	}
	asked.Wait()
	return !slices.Contains(answers, codes.Unimplemented)
}

// An example is what a coordinator has sent of one.
type example struct {
	label  int
	stored place.Example
	image  []byte
}

// A detail is how much of each example is fetched.
type detail int

const (
	labels detail = iota
	digests
	spans // with digests
	images
)

// A fetcher gets checked examples from any coordinator. It is safe for concurrent use.
type fetcher struct {
	manifest *core.Manifest
	replicas func() []grpc.ClientConnInterface
	shards   map[string][]core.Shard // by split

	lock   sync.Mutex
	failed map[grpc.ClientConnInterface]time.Time
	limit  time.Duration
	calls  int
}

func newFetcher(m *core.Manifest, replicas func() []grpc.ClientConnInterface) *fetcher {
	f := &fetcher{manifest: m, replicas: replicas, shards: map[string][]core.Shard{}, failed: map[grpc.ClientConnInterface]time.Time{}, limit: firstLimit}
	for _, s := range m.Shards {
		f.shards[s.Split] = append(f.shards[s.Split], s)
	}
	return f
}

// fetch asks one coordinator after the other for some examples of a split, until one has them intact.
func (f *fetcher) fetch(ctx context.Context, split string, indices []int, d detail) ([]example, error) {
	request := f.request(split, indices, d)
	conns, limit := f.inTurn()
	var errs []error
	for _, conn := range conns {
		call, cancel := context.WithTimeout(ctx, limit)
		reply, err := api.NewExamplesClient(conn).FetchExamples(call, request)
		cancel()
		var got []example
		if err == nil {
			got, err = f.check(split, request, reply, len(indices), d)
		}
		if f.note(conn, err); err == nil {
			return got, nil
		}
		errs = append(errs, errors.New(status.Convert(err).Message()))
	}
	f.lock.Lock()
	defer f.lock.Unlock()
	f.limit = min(2*limit, lastLimit)
	return nil, cmp.Or(ctx.Err(), errors.Join(errs...))
}

func (f *fetcher) request(split string, indices []int, d detail) *api.FetchExamplesRequest {
	request, shards, last := &api.FetchExamplesRequest{Digests: d >= digests, Spans: d == spans, Images: d == images}, f.shards[split], -1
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

// inTurn returns the coordinators in rotation, which spreads the load, but those last that
// have just failed. A hung one would otherwise delay a share of all calls.
func (f *fetcher) inTurn() ([]grpc.ClientConnInterface, time.Duration) {
	conns := f.replicas()
	f.lock.Lock()
	defer f.lock.Unlock()
	f.calls++
	first := f.calls % len(conns)
	conns = slices.Concat(conns[first:], conns[:first])
	for conn, at := range f.failed {
		if time.Since(at) > avoidFor {
			delete(f.failed, conn)
		}
	}
	slices.SortStableFunc(conns, func(a, b grpc.ClientConnInterface) int { return f.failed[a].Compare(f.failed[b]) })
	return conns, f.limit
}

func (f *fetcher) note(conn grpc.ClientConnInterface, err error) {
	if err != nil {
		f.lock.Lock()
		defer f.lock.Unlock()
		f.failed[conn] = time.Now()
	}
}

// check returns the examples of a reply if they fit the manifest and their digests.
func (f *fetcher) check(split string, request *api.FetchExamplesRequest, reply *api.FetchExamplesResponse, n int, d detail) ([]example, error) {
	if len(reply.Labels) != n || d >= digests && len(reply.Digests) != n || d == images && len(reply.Images) != n ||
		d == spans && (len(reply.Offsets) != n || len(reply.Sizes) != n) {
		return nil, fmt.Errorf("a coordinator sent an incomplete answer for %d examples", n)
	}
	known, all := core.LabelsIn(*f.manifest), make([]example, n)
	for k := range all {
		e, intact := example{label: int(reply.Labels[k])}, int(reply.Labels[k]) < known
		if d >= digests && intact {
			e.stored.Sum, intact = digest.FromBytes(reply.Digests[k])
		}
		if d == spans && intact {
			e.stored.Offset, e.stored.Size = int(reply.Offsets[k]), int(reply.Sizes[k])
			intact = f.fits(split, e.stored.Size)
		}
		if d == images && intact {
			e.image = reply.Images[k]
			intact = digest.Of(e.image) == e.stored.Sum && f.fits(split, len(e.image))
		}
		if !intact {
			return nil, errors.New("a coordinator sent a damaged example")
		}
		all[k] = e
	}
	k := 0
	for _, shard := range request.Shards {
		for _, i := range shard.Examples {
			all[k].stored.Shard, all[k].stored.Number = digest.Sum(shard.Sha256), int(i)
			k++
		}
	}
	return all, nil
}

// fits reports whether a split allows an image of this many bytes.
func (f *fetcher) fits(split string, bytes int) bool {
	if split == core.NumbersSplit {
		return bytes == core.PageBytes
	}
	return bytes == f.manifest.ImageBytes() || f.manifest.HasPhotos() && 0 < bytes && bytes <= core.MaxShardBytes
}
