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
	"convoy/digest"
	"convoy/internal/cluster/rpc"
	"convoy/internal/cluster/shardstore"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/ps/raftnode"
)

// maxShardBytes limits the size of a shard, so that the shard fits into one gRPC message with 64 KiB
// left for the other fields.
const maxShardBytes = maxGRPCMessageBytes - 64<<10

// shardService stores and serves the datasets on this coordinator's disk, and fetches missing shards from
// other coordinators. It implements the gRPC services api.ShardsServer, api.DisksServer,
// api.FileNamesServer and api.PatchesServer. It is safe for concurrent use.
type shardService struct {
	api.UnimplementedShardsServer
	api.UnimplementedDisksServer
	api.UnimplementedFileNamesServer
	api.UnimplementedPatchesServer
	*serviceBase
	store                 *shardstore.Store
	index                 *shardstore.Index
	features              *featureCacheService
	builtinManifestDigest digest.Sum                              // identifies the built-in digits dataset
	antiEntropyTrigger    chan struct{}                           // wakes runShardAntiEntropy to fetch missing shards
	lastMissingShardCheck atomic.Pointer[missingShardCheckResult] // the last check for missing shards; nil before the first
	transferTimeout       rpc.AdaptiveTimeout                     // scales peerCallTimeout for downloads from other coordinators
	// fileRemovalMu keeps garbage collection apart from writes. Removing files takes the write lock.
	// Storing a manifest or a list of file names takes the read lock.
	fileRemovalMu  sync.RWMutex
	locationSyncMu sync.Mutex // serialises the calls of copyDatasetLocationsFromFSM
}

// openShardService opens the shard store, and removes the incomplete files that a crash has left in it.
// The caller must have locked the data folder.
func openShardService(base *serviceBase) (*shardService, error) {
	store, err := shardstore.Open(filepath.Join(base.cfg.Dir, rundir.Data), base.cfg.allowedDatasetLocations)
	if err != nil {
		return nil, err
	}
	store.OnPermanentExternalReadError = base.cfg.Unreadable
	index := shardstore.NewIndex(filepath.Join(base.cfg.Dir, rundir.Data, "indexes"), store)
	return &shardService{serviceBase: base, store: store, index: index, builtinManifestDigest: core.Digits().Manifest.Digest(), antiEntropyTrigger: make(chan struct{}, 1)}, store.Sweep()
}

// isBuiltinDataset reports whether a manifest digest is that of the built-in dataset. Every process
// generates that dataset itself, so it is never stored.
func (s *shardService) isBuiltinDataset(manifestDigest digest.Sum) bool {
	return manifestDigest == s.builtinManifestDigest
}

func (s *shardService) FetchManifest(_ context.Context, req *api.FetchManifestRequest) (*api.FetchManifestResponse, error) {
	sum, err := parseDigest(req.GetDigest())
	if err != nil {
		return nil, err
	}
	m, err := s.store.Manifest(sum)
	if err != nil && s.isDatasetDeleted(sum) {
		return nil, status.Errorf(codes.NotFound, "data set %.12s was deleted from the cluster: a job that is submitted with it uploads it again", sum)
	}
	if err != nil {
		return nil, s.handleShardReadError(err)
	}
	return &api.FetchManifestResponse{Manifest: m.Canonical()}, nil
}

func (s *shardService) FetchShard(ctx context.Context, req *api.FetchShardRequest) (*api.FetchShardResponse, error) {
	sum, err := parseDigest(req.GetSha256())
	if err != nil {
		return nil, err
	}
	ctx, cancel := withEarlierDeadline(ctx)
	defer cancel()
	var b []byte
	switch n := req.GetLength(); {
	case n == 0:
		b, err = s.store.ReadShard(ctx, sum)
	case n > maxShardBytes:
		return nil, status.Errorf(codes.InvalidArgument, "%d bytes of shard %.8s: want at most %d", n, sum, maxShardBytes)
	default:
		b = make([]byte, n)
		err = s.store.ReadShardRange(ctx, sum, b, int64(req.GetOffset()))
	}
	if err != nil {
		return nil, s.handleShardReadError(err)
	}
	return &api.FetchShardResponse{Data: b}, nil
}

func (s *shardService) StoreManifest(_ context.Context, req *api.StoreManifestRequest) (*api.PutShardResponse, error) {
	m, err := parseManifest(req.GetManifest())
	if err != nil {
		return nil, err
	}
	if err := s.pinAndStoreManifest(m, req.GetDeletions()); err != nil {
		return nil, s.statusForWriteError(err)
	}
	return &api.PutShardResponse{}, nil
}

func (s *shardService) StoreShard(_ context.Context, req *api.PutShardRequest) (*api.PutShardResponse, error) {
	sum, err := validateUploadedShard(req)
	if err != nil {
		return nil, err
	}
	if d := s.measureDisk(); isLowOnSpace(d, int64(len(req.GetData()))) && !s.store.Has(sum) {
		return nil, status.Errorf(codes.ResourceExhausted, "%s: %s", lowSpaceMessage(d), disk.Advice)
	}
	if err := s.storeAndIndexShard(sum, req.GetData()); err != nil {
		return nil, s.statusForWriteError(err)
	}
	return &api.PutShardResponse{}, nil
}

// storeAndIndexShard writes a shard to the local store. It also indexes the shard's examples, so that a
// job's first step does not wait for the index. It skips the index if all workers run in this process,
// because those workers read the shards directly.
func (s *shardService) storeAndIndexShard(shardDigest digest.Sum, content []byte) error {
	err := s.store.Put(shardDigest, content)
	if err == nil && (!s.cfg.InProcess || s.cfg.OnePort) {
		// The error is ignored: the manifest of stored weights is uploaded as a shard too, and has no
		// examples.
		_, _ = s.index.WriteIndexFile(shardDigest, content)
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

// handleShardReadError converts an error of the shard store into a gRPC status. If data is missing, it also
// triggers a check that fetches the data from other coordinators.
func (s *shardService) handleShardReadError(err error) error {
	if errors.Is(err, core.ErrMissing) {
		s.triggerAntiEntropy()
		return status.Errorf(codes.NotFound, "coordinator %s: %v: ask another coordinator", s.cfg.ID, err)
	}
	switch {
	case errors.Is(err, context.Canceled):
		return status.FromContextError(err).Err()
	case errors.Is(err, context.DeadlineExceeded):
		return status.Errorf(codes.DeadlineExceeded, "coordinator %s is still reading shards: their disk or place is slow, or does not answer", s.cfg.ID)
	case errors.Is(err, shardstore.ErrExternalReadFailed):
		// The message names no coordinator, so that a client sees the errors of all coordinators as the
		// same.
		return status.Error(codes.FailedPrecondition, err.Error())
	}
	return status.Errorf(codes.Internal, "coordinator %s: %v", s.cfg.ID, err)
}

func (s *shardService) statusForWriteError(err error) error {
	return writeErrorCause(err).Attach(status.Errorf(codes.Internal, "coordinator %s: %v: look at its disk and send it again", s.cfg.ID, err))
}

func parseDigest(b []byte) (digest.Sum, error) {
	sum, ok := digest.FromBytes(b)
	if !ok {
		return digest.Sum{}, status.Errorf(codes.InvalidArgument, "a digest of %d bytes: want %d, a SHA-256", len(b), len(sum))
	}
	return sum, nil
}

// validateUploadedShard returns an uploaded shard's digest. It returns an error if the shard is empty or too
// large, or if its content does not match the digest.
func validateUploadedShard(req *api.PutShardRequest) (digest.Sum, error) {
	sum, err := parseDigest(req.GetSha256())
	if err != nil {
		return digest.Sum{}, err
	}
	if n := len(req.GetData()); n == 0 || n > maxShardBytes {
		return digest.Sum{}, status.Errorf(codes.InvalidArgument, "shard %.8s has %d bytes: want 1 to %d; import the data set again", sum, n, maxShardBytes)
	}
	if got := digest.Of(req.GetData()); got != sum {
		return digest.Sum{}, status.Errorf(codes.InvalidArgument, "shard %.8s has content of digest %.8s: it was damaged on the way, send it again", sum, got)
	}
	return sum, nil
}

func parseManifest(b []byte) (core.Manifest, error) {
	m, err := core.ParseManifest(b)
	if err != nil {
		return core.Manifest{}, invalidArgument(err)
	}
	for _, shard := range m.Shards {
		if shard.Bytes > maxShardBytes && !m.Builtin() {
			return core.Manifest{}, status.Errorf(codes.InvalidArgument, "manifest of %q: a shard of %d bytes, at most %d travel in one message: import the data set with smaller shards", m.Name, shard.Bytes, maxShardBytes)
		}
	}
	return m, nil
}

// loopbackConn is a gRPC client connection that calls this coordinator's own shardService directly,
// without the network. It supports only unary calls.
type loopbackConn struct {
	grpc.ClientConnInterface
	service *shardService
}

func (l loopbackConn) Invoke(ctx context.Context, method string, req, reply any, _ ...grpc.CallOption) error {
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

// peerStoreClient is the gRPC client for one coordinator's storage: its shards, patches, file names and
// disk.
type peerStoreClient struct {
	api.ShardsClient
	api.DisksClient
	api.FileNamesClient
	api.PatchesClient
}

// storeClientFor returns a client for the storage of the member m, which may be this coordinator.
func (s *shardService) storeClientFor(m raftnode.Member) (_ peerStoreClient, err error) {
	var conn grpc.ClientConnInterface = loopbackConn{service: s}
	if m.ID != s.cfg.ID {
		conn, err = s.peerConns.getConn(m.Address)
	}
	return peerStoreClient{api.NewShardsClient(conn), api.NewDisksClient(conn), api.NewFileNamesClient(conn), api.NewPatchesClient(conn)}, err
}

// invalidArgument converts err into a gRPC InvalidArgument error, which tells the client that a retry
// cannot succeed.
func invalidArgument(err error) error {
	return status.Error(codes.InvalidArgument, status.Convert(err).Message())
}
