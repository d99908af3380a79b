package coordinator

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"
	"time"

	"go.uber.org/zap"
	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/data"
	"convoy/digest"
	"convoy/internal/cluster/metrics"
	"convoy/internal/system/disk"
	"convoy/ps/control"
	"convoy/ps/raftnode"
)

// maxShard limits a shard in bytes, so that it fits into a message.
const maxShard = maxMessage - 64<<10

// shardService serves the shards and manifests on this coordinator's disk.
type shardService struct {
	api.UnimplementedShardsServer
	api.UnimplementedDisksServer
	id    string
	store *data.Store
	// missed is called when a shard or manifest that was asked for is missing or damaged.
	missed    func()
	space     func() *api.DiskSpace
	committed func() []digest.Sum
	deleted   func(manifest digest.Sum) bool

	removing sync.RWMutex // held for reading while a manifest is stored
}

func (s *shardService) FetchManifest(_ context.Context, req *api.FetchManifestRequest) (*api.FetchManifestResponse, error) {
	sum, err := sumOf(req.GetDigest())
	if err != nil {
		return nil, err
	}
	m, err := s.store.Manifest(sum)
	if err != nil && s.deleted(sum) {
		return nil, status.Errorf(codes.NotFound, "data set %.12s was deleted from the cluster: a job that is submitted with it uploads it again", sum)
	}
	if err != nil {
		return nil, s.missing(err)
	}
	return &api.FetchManifestResponse{Manifest: m.Canonical()}, nil
}

func (s *shardService) FetchShard(_ context.Context, req *api.FetchShardRequest) (*api.FetchShardResponse, error) {
	sum, err := sumOf(req.GetSha256())
	if err != nil {
		return nil, err
	}
	var b []byte
	switch n := req.GetLength(); {
	case n == 0:
		b, err = s.store.Get(sum)
	case n > maxShard:
		return nil, status.Errorf(codes.InvalidArgument, "%d bytes of shard %.8s: want at most %d", n, sum, maxShard)
	default:
		b = make([]byte, n)
		err = s.store.ReadAt(sum, b, int64(req.GetOffset()))
	}
	if err != nil {
		return nil, s.missing(err)
	}
	return &api.FetchShardResponse{Data: b}, nil
}

func (s *shardService) StoreManifest(_ context.Context, req *api.StoreManifestRequest) (*api.PutShardResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return nil, err
	}
	if err := s.keepManifest(m, req.GetDeletions()); err != nil {
		return nil, s.unwritable(err)
	}
	return &api.PutShardResponse{}, nil
}

func (s *shardService) StoreShard(_ context.Context, req *api.PutShardRequest) (*api.PutShardResponse, error) {
	sum, err := checkShard(req)
	if err != nil {
		return nil, err
	}
	if d := s.space(); short(d, int64(len(req.GetData()))) && !s.store.Has(sum) {
		return nil, status.Errorf(codes.ResourceExhausted, "%s: %s", shortage(d), disk.Advice)
	}
	if err := s.store.Put(sum, req.GetData()); err != nil {
		return nil, s.unwritable(err)
	}
	return &api.PutShardResponse{}, nil
}

func (s *shardService) Lacking(_ context.Context, req *api.MissingShardsRequest) (*api.MissingShardsResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return nil, err
	}
	reply := &api.MissingShardsResponse{}
	if m.Builtin() {
		return reply, nil
	}
	for _, shard := range s.store.Lacking(m) {
		sum := shard.Digest()
		reply.Sha256 = append(reply.Sha256, sum[:])
	}
	return reply, nil
}

func (s *shardService) missing(err error) error {
	if errors.Is(err, data.ErrMissing) {
		s.missed()
		return status.Errorf(codes.NotFound, "coordinator %s: %v: ask another coordinator", s.id, err)
	}
	return status.Errorf(codes.Internal, "coordinator %s: %v", s.id, err)
}

func (s *shardService) unwritable(err error) error {
	return status.Errorf(codes.Internal, "coordinator %s: %v: look at its disk and send it again", s.id, err)
}

func sumOf(b []byte) (digest.Sum, error) {
	sum, ok := digest.FromBytes(b)
	if !ok {
		return digest.Sum{}, status.Errorf(codes.InvalidArgument, "a digest of %d bytes: want %d, a SHA-256", len(b), len(sum))
	}
	return sum, nil
}

// checkShard returns an error if a shard is too long or does not have its digest.
func checkShard(req *api.PutShardRequest) (digest.Sum, error) {
	sum, err := sumOf(req.GetSha256())
	if err != nil {
		return digest.Sum{}, err
	}
	if n := len(req.GetData()); n == 0 || n > maxShard {
		return digest.Sum{}, status.Errorf(codes.InvalidArgument, "shard %.8s has %d bytes: want 1 to %d; import the data set again", sum, n, maxShard)
	}
	if got := digest.Of(req.GetData()); got != sum {
		return digest.Sum{}, status.Errorf(codes.InvalidArgument, "shard %.8s has content of digest %.8s: it was damaged on the way, send it again", sum, got)
	}
	return sum, nil
}

func parseManifest(b []byte) (data.Manifest, error) {
	m, err := data.ParseManifest(b)
	if err != nil {
		return data.Manifest{}, invalid(err)
	}
	for _, shard := range m.Shards {
		if shard.Bytes > maxShard && !m.Builtin() {
			return data.Manifest{}, status.Errorf(codes.InvalidArgument, "manifest of %q: a shard of %d bytes, at most %d travel in one message: import the data set with smaller shards", m.Name, shard.Bytes, maxShard)
		}
	}
	return m, nil
}

// localShards makes this coordinator's shardService a client.
type localShards struct{ s *shardService }

func (l localShards) FetchManifest(ctx context.Context, in *api.FetchManifestRequest, _ ...grpc.CallOption) (*api.FetchManifestResponse, error) {
	return l.s.FetchManifest(ctx, in)
}

func (l localShards) FetchShard(ctx context.Context, in *api.FetchShardRequest, _ ...grpc.CallOption) (*api.FetchShardResponse, error) {
	return l.s.FetchShard(ctx, in)
}

func (l localShards) StoreManifest(ctx context.Context, in *api.StoreManifestRequest, _ ...grpc.CallOption) (*api.PutShardResponse, error) {
	return l.s.StoreManifest(ctx, in)
}

func (l localShards) StoreShard(ctx context.Context, in *api.PutShardRequest, _ ...grpc.CallOption) (*api.PutShardResponse, error) {
	return l.s.StoreShard(ctx, in)
}

func (l localShards) Lacking(ctx context.Context, in *api.MissingShardsRequest, _ ...grpc.CallOption) (*api.MissingShardsResponse, error) {
	return l.s.Lacking(ctx, in)
}

// shardsAt returns the Shards service of a coordinator, which may be this one.
func (s *Server) shardsAt(m raftnode.Member) (storeClient, error) {
	if m.ID == s.cfg.ID {
		return localShards{s.shards}, nil
	}
	conn, err := s.conns.to(m.Address)
	if err != nil {
		return nil, err
	}
	return struct {
		api.ShardsClient
		api.DisksClient
	}{api.NewShardsClient(conn), api.NewDisksClient(conn)}, nil
}

// storeClient reaches a coordinator's shards and its disk.
type storeClient interface {
	api.ShardsClient
	api.DisksClient
}

// fetchPause is the shortest pause between two looks of completeShards.
const fetchPause = time.Second

// shardsLook is what completeShards lacked of the data sets that the log had.
type shardsLook struct {
	sets  map[digest.Sum]control.Set
	lacks string
}

// lackingShards says which data set is incomplete here, "" for none.
func (s *Server) lackingShards() string {
	if look := s.looked.Load(); look != nil && maps.Equal(look.sets, s.replica.FSM().Sets()) {
		return look.lacks
	}
	return "a check of its data sets"
}

// recheckShards makes completeShards look at the data sets again.
func (s *Server) recheckShards() {
	select {
	case s.recheck <- struct{}{}:
	default: // it will look
	}
}

// completeShards copies shards of committed data sets that are missing here from other
// coordinators, until ctx ends. A majority has them; with this, all do. It also reads each
// data set once, to find damaged shards before a worker needs them. Later damage is found
// when a shard is read. And it removes the files of deleted sets.
func (s *Server) completeShards(ctx context.Context) error {
	pause := time.NewTimer(0)
	defer pause.Stop()
	told := "" // the problem that was logged last
	read := map[digest.Sum]bool{}
	var tidied map[digest.Sum]control.Set // the sets when files were last removed
	for {
		select {
		case <-pause.C:
		case <-ctx.Done():
			return nil
		}
		changed := s.replica.Changed()
		complete, lacks := true, ""
		sets := s.replica.FSM().Sets()
		if !maps.Equal(sets, tidied) {
			if err := s.shards.removeDeleted(sets); err == nil {
				tidied = sets
			} else if complete = false; told != err.Error() {
				told = err.Error()
				s.log.Warn("files of a deleted data set not removed, trying again", zap.Error(err))
			}
		}
		for _, sum := range slices.SortedFunc(maps.Keys(sets), func(a, b digest.Sum) int { return slices.Compare(a[:], b[:]) }) {
			if !sets[sum].Present || s.builtin(sum) {
				continue
			}
			err := s.completeSet(ctx, sum)
			if err == nil && !read[sum] { // the manifest may just have arrived
				read[sum] = s.readThrough(ctx, sum)
				err = s.completeSet(ctx, sum)
			}
			if err != nil {
				complete, lacks = false, fmt.Sprintf("shards of data set %.8s", sum)
				if told == err.Error() {
					continue
				}
				told = err.Error()
				s.log.Warn("data set is not complete here yet, trying again", zap.String("manifest", sum.String()), zap.Error(err))
			}
		}
		s.looked.Store(&shardsLook{sets, lacks})
		if complete {
			select {
			case <-changed:
			case <-s.recheck:
			case <-ctx.Done():
				return nil
			}
		}
		pause.Reset(fetchPause)
	}
}

// readThrough compares the shards of a data set with their digests. The store then drops
// those that are damaged. It returns false if the manifest is missing.
func (s *Server) readThrough(ctx context.Context, sum digest.Sum) bool {
	m, err := s.store.Manifest(sum)
	if err != nil {
		return false
	}
	for _, shard := range m.Shards {
		if ctx.Err() != nil {
			return false
		}
		if !s.store.Has(shard.Digest()) {
			continue
		}
		if _, err := s.store.Get(shard.Digest()); err != nil {
			s.log.Warn("a shard is damaged, fetching it from another coordinator", zap.String("data", m.Name), zap.Error(err))
		}
	}
	return true
}

// completeSet fetches a manifest and those of its shards that are missing.
func (s *Server) completeSet(ctx context.Context, sum digest.Sum) error {
	m, err := s.store.Manifest(sum)
	if errors.Is(err, data.ErrMissing) {
		if m, err = s.fetchManifest(ctx, sum); err == nil {
			err = s.store.PutManifest(m)
		}
	}
	if err != nil {
		return err
	}
	for _, shard := range s.store.Lacking(m) {
		if err := disk.Room(s.cfg.Dir, int64(shard.Bytes)); err != nil {
			return err
		}
		if err := s.fetchShard(ctx, shard.Digest()); err != nil {
			return err
		}
	}
	return nil
}

// gather stores a manifest and fetches its missing shards.
func (s *Server) gather(ctx context.Context, m data.Manifest, deletions uint64) error {
	if err := s.shards.keepManifest(m, deletions); err != nil {
		return err
	}
	return s.completeSet(ctx, m.Digest())
}

// sendShard copies a shard to another coordinator.
func (s *Server) sendShard(ctx context.Context, to storeClient, sum []byte) error {
	sha, err := sumOf(sum)
	if err != nil {
		return err
	}
	b, err := s.store.Get(sha)
	if err != nil {
		return err
	}
	_, err = to.StoreShard(ctx, &api.PutShardRequest{Sha256: sum, Data: b})
	return err
}

func (s *Server) fetchManifest(ctx context.Context, sum digest.Sum) (m data.Manifest, err error) {
	err = s.fromOthers(ctx, fmt.Sprintf("manifest %.8s", sum), func(ctx context.Context, c storeClient) error {
		reply, err := c.FetchManifest(ctx, &api.FetchManifestRequest{Digest: sum[:]})
		if err != nil {
			return err
		}
		if m, err = data.ParseManifest(reply.GetManifest()); err == nil && m.Digest() != sum {
			err = fmt.Errorf("it sent a manifest of digest %.8s", m.Digest())
		}
		if err == nil {
			s.cfg.Metrics.Repaired(metrics.Manifest, 1)
		}
		return err
	})
	return m, err
}

func (s *Server) fetchShard(ctx context.Context, sum digest.Sum) error {
	return s.fromOthers(ctx, fmt.Sprintf("shard %.8s", sum), func(ctx context.Context, c storeClient) error {
		reply, err := c.FetchShard(ctx, &api.FetchShardRequest{Sha256: sum[:]})
		if err != nil {
			return err
		}
		if err := s.store.Put(sum, reply.GetData()); err != nil {
			return err
		}
		s.cfg.Metrics.Repaired(metrics.Shard, 1)
		return nil
	})
}

// fromOthers calls fetch for the other coordinators, one after the other, until it succeeds.
func (s *Server) fromOthers(ctx context.Context, what string, fetch func(context.Context, storeClient) error) error {
	errs := []error{errors.New("no other coordinator has it")}
	for _, m := range s.others() {
		c, err := s.shardsAt(m)
		if err == nil {
			callCtx, cancel := context.WithTimeout(ctx, askLimit)
			err = fetch(callCtx, c)
			cancel()
		}
		if err == nil {
			return nil
		}
		errs = append(errs, fmt.Errorf("%s: %w", m.ID, err))
	}
	return fmt.Errorf("fetch %s: %w", what, errors.Join(errs...))
}

// invalid is the answer to a request that can never succeed.
func invalid(err error) error {
	return status.Error(codes.InvalidArgument, status.Convert(err).Message())
}
