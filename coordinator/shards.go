package coordinator

import (
	"context"
	"errors"
	"path"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/cluster/shardindex"
	"convoy/cluster/shardstore"
	"convoy/data/core"
	"convoy/digest"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/ps/raftnode"
)

// maxShard limits a shard in bytes, so that it fits into a message.
const maxShard = maxMessage - 64<<10

// shardService serves the data sets on this coordinator's disk, and keeps them complete.
type shardService struct {
	api.UnimplementedShardsServer
	api.UnimplementedDisksServer
	api.UnimplementedFileNamesServer
	api.UnimplementedPatchesServer
	*node
	store    *shardstore.Store
	index    *shardindex.Index
	features *featureService
	digits   digest.Sum                 // of the built-in data set's manifest
	recheck  chan struct{}              // something is to be fetched: see recheckShards
	looked   atomic.Pointer[shardsLook] // nil until completeShards has looked
	removing sync.RWMutex               // held for reading while a manifest is stored
	noting   sync.Mutex                 // see notePlaces
}

// openShards removes what a crash left in the store, so the caller must have locked the folder.
func openShards(n *node) (*shardService, error) {
	store, err := shardstore.Open(filepath.Join(n.cfg.Dir, rundir.Data), n.cfg.allowed)
	if err != nil {
		return nil, err
	}
	store.Unreadable = n.cfg.Unreadable
	index := shardindex.New(filepath.Join(n.cfg.Dir, rundir.Data, "indexes"), store)
	return &shardService{node: n, store: store, index: index, digits: core.Digits().Manifest.Digest(), recheck: make(chan struct{}, 1)}, store.Sweep()
}

// builtin reports whether every process generates the data of a manifest.
func (s *shardService) builtin(sum digest.Sum) bool { return sum == s.digits }

func (s *shardService) FetchManifest(_ context.Context, req *api.FetchManifestRequest) (*api.FetchManifestResponse, error) {
	sum, err := sumOf(req.GetDigest())
	if err != nil {
		return nil, err
	}
	m, err := s.store.Manifest(sum)
	if err != nil && s.deletedSet(sum) {
		return nil, status.Errorf(codes.NotFound, "data set %.12s was deleted from the cluster: a job that is submitted with it uploads it again", sum)
	}
	if err != nil {
		return nil, s.missing(err)
	}
	return &api.FetchManifestResponse{Manifest: m.Canonical()}, nil
}

func (s *shardService) FetchShard(ctx context.Context, req *api.FetchShardRequest) (*api.FetchShardResponse, error) {
	sum, err := sumOf(req.GetSha256())
	if err != nil {
		return nil, err
	}
	ctx, cancel := inTime(ctx)
	defer cancel()
	var b []byte
	switch n := req.GetLength(); {
	case n == 0:
		b, err = s.store.Shard(ctx, sum)
	case n > maxShard:
		return nil, status.Errorf(codes.InvalidArgument, "%d bytes of shard %.8s: want at most %d", n, sum, maxShard)
	default:
		b = make([]byte, n)
		err = s.store.Part(ctx, sum, b, int64(req.GetOffset()))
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
	if err := s.keepShard(sum, req.GetData()); err != nil {
		return nil, s.unwritable(err)
	}
	return &api.PutShardResponse{}, nil
}

// keepShard stores a shard. It indexes it too, so that no job's first step waits for that, unless
// all workers are in this process and read the shards themselves.
func (s *shardService) keepShard(sum digest.Sum, content []byte) error {
	err := s.store.Put(sum, content)
	if err == nil && (!s.cfg.InProcess || s.cfg.OnePort) {
		_, _ = s.index.Add(sum, content) // a blob's manifest is stored as a shard, and has no examples
	}
	return err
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
	if errors.Is(err, core.ErrMissing) {
		s.recheckShards()
		return status.Errorf(codes.NotFound, "coordinator %s: %v: ask another coordinator", s.cfg.ID, err)
	}
	switch {
	case errors.Is(err, context.Canceled):
		return status.FromContextError(err).Err()
	case errors.Is(err, context.DeadlineExceeded):
		return status.Errorf(codes.DeadlineExceeded, "coordinator %s is still reading shards: their disk or place is slow, or does not answer", s.cfg.ID)
	case errors.Is(err, shardstore.ErrPlace): // it names no coordinator, so the answers of all read as one
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return status.Errorf(codes.Internal, "coordinator %s: %v", s.cfg.ID, err)
}

func (s *shardService) unwritable(err error) error {
	return causeOf(err).Attach(status.Errorf(codes.Internal, "coordinator %s: %v: look at its disk and send it again", s.cfg.ID, err))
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

func parseManifest(b []byte) (core.Manifest, error) {
	m, err := core.ParseManifest(b)
	if err != nil {
		return core.Manifest{}, invalid(err)
	}
	for _, shard := range m.Shards {
		if shard.Bytes > maxShard && !m.Builtin() {
			return core.Manifest{}, status.Errorf(codes.InvalidArgument, "manifest of %q: a shard of %d bytes, at most %d travel in one message: import the data set with smaller shards", m.Name, shard.Bytes, maxShard)
		}
	}
	return m, nil
}

// localConn is a connection to this coordinator's shardService, for its unary calls.
type localConn struct {
	grpc.ClientConnInterface
	service *shardService
}

func (l localConn) Invoke(ctx context.Context, method string, req, reply any, _ ...grpc.CallOption) error {
	methods := slices.Concat(api.Shards_ServiceDesc.Methods, api.Disks_ServiceDesc.Methods, api.FileNames_ServiceDesc.Methods, api.Patches_ServiceDesc.Methods)
	i := slices.IndexFunc(methods, func(m grpc.MethodDesc) bool { return m.MethodName == path.Base(method) })
	out, err := methods[i].Handler(l.service, ctx, func(in any) error {
		proto.Merge(in.(proto.Message), req.(proto.Message))
		return nil
	}, nil)
	if err == nil {
		proto.Merge(reply.(proto.Message), out.(proto.Message))
	}
	return err
}

// storeClient reaches a coordinator's shards, file names and disk.
type storeClient struct {
	api.ShardsClient
	api.DisksClient
	api.FileNamesClient
	api.PatchesClient
}

// shardsAt returns the store of a coordinator, which may be this one.
func (s *shardService) shardsAt(m raftnode.Member) (_ storeClient, err error) {
	var conn grpc.ClientConnInterface = localConn{service: s}
	if m.ID != s.cfg.ID {
		conn, err = s.conns.to(m.Address)
	}
	return storeClient{api.NewShardsClient(conn), api.NewDisksClient(conn), api.NewFileNamesClient(conn), api.NewPatchesClient(conn)}, err
}

// invalid is the answer to a request that can never succeed.
func invalid(err error) error {
	return status.Error(codes.InvalidArgument, status.Convert(err).Message())
}
