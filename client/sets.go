package client

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"google.golang.org/grpc"

	"convoy/api"
	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/job"
)

// Sets opens the data sets of a cluster's jobs. It downloads shards from the coordinators and
// can cache them on disk.
type Sets struct {
	// Replicas returns connections to some or all coordinators.
	Replicas   func() []grpc.ClientConnInterface
	Cache      string // folder for shards; empty keeps none on disk
	CacheBytes int64  // bounds the shards in Cache; 0 keeps all
	// Store, if not nil, keeps the shards instead of files in Cache.
	Store  ShardCache
	Memory int64 // bounds the shards in memory, in bytes; see core.OpenShards
	// Trouble is called with the reason if a shard of a lazy set cannot be fetched. Then
	// Sets tries again.
	Trouble func(error)
	// Cached, if not nil, is called with the result of each write to Cache. If the cache
	// cannot be written, Sets works without it.
	Cached func(error)
	// Progress is as in Options. A lazy set reports nothing, since it is never downloaded whole.
	Progress func(Progress)
	// Shortcut, if not nil, is tried before the coordinators.
	Shortcut Shortcut
	// Fetched, if not nil, is called with the result of each attempt to download a shard.
	Fetched func(error)
}

// A ShardCache keeps content under its digest. Its methods are those of data.Store.
type ShardCache interface {
	Get(sha digest.Sum) ([]byte, error)
	ReadAt(sha digest.Sum, p []byte, offset int64) error
	Put(sha digest.Sum, b []byte) error
	Cache(sha digest.Sum, b []byte) error
	Trim(limit int64) error
}

// A Shortcut reads shards without the coordinators. Its methods report whether they could.
type Shortcut interface {
	// Shard returns a checked shard.
	Shard(ctx context.Context, sha digest.Sum) ([]byte, bool)
	// Part fills b with the bytes of a shard from offset on.
	Part(ctx context.Context, sha digest.Sum, b []byte, offset int64) bool
}

// Sets returns the cluster's data sets, without a cache and with the client's Progress.
func (c *Client) Sets() Sets { return Sets{Replicas: c.Connections, Progress: c.progress} }

func (s Sets) cached(err error) {
	if s.Cached != nil {
		s.Cached(err)
	}
}

// Open opens the data set of a recipe. A set that is larger than Memory is lazy and can be
// used until life ends. Otherwise lazy is nil.
func (s Sets) Open(ctx, life context.Context, r job.Recipe) (set *core.Set, lazy *core.Lazy, err error) {
	want, err := digest.Parse(r.Data.Manifest)
	if err != nil {
		return nil, nil, err
	}
	if core.Builtin(r.Data.Name) {
		set, err := core.OpenBuiltin(want)
		return set, nil, err
	}
	source := &shardSource{sets: s, cache: s.Store}
	if s.Store == nil && s.Cache != "" {
		if store, err := core.OpenShardCache(s.Cache); err != nil {
			s.cached(err)
		} else {
			source.cache = store
		}
	}
	m, err := s.manifest(ctx, want)
	if err != nil {
		return nil, nil, err
	}
	// A set that is held in memory gets all its shards during this call, and a lazy one none.
	source.meter = &meter{Progress{What: "downloading " + m.Title(), Total: m.Bytes()}, s.Progress}
	defer func() { source.meter = nil }()
	if set, lazy, err = core.OpenShards(ctx, life, m, r.Window, s.Memory, source); err == nil {
		set.UseNames(func() ([]byte, error) { return s.fileNames(life, want) })
	}
	return set, lazy, err
}

// Blob opens the weights or the state that a job started from. The blob downloads its shards
// when it is read, and can be used until ctx ends.
func (s Sets) Blob(ctx context.Context, from job.Start) (*core.Blob, error) {
	sum, err := digest.Parse(from.Manifest)
	if err != nil {
		return nil, err
	}
	m, err := s.manifest(ctx, sum)
	if err != nil {
		return nil, fmt.Errorf("state %s to start from: %w", from.State, err)
	}
	source := &shardSource{sets: s, meter: newMeter(s.Progress, "downloading "+m.Title(), m.Bytes())}
	return core.OpenBlob(m, func(sha digest.Sum) ([]byte, error) { return source.Get(ctx, sha) })
}

// Manifest downloads the manifest of a job's data set.
func (s Sets) Manifest(ctx context.Context, d job.Data) (core.Manifest, error) {
	if core.Builtin(d.Name) {
		return core.Digits().Manifest, nil
	}
	sum, err := digest.Parse(d.Manifest)
	if err != nil {
		return core.Manifest{}, err
	}
	return s.manifest(ctx, sum)
}

func (s Sets) manifest(ctx context.Context, want digest.Sum) (core.Manifest, error) {
	return Ask(ctx, s.Replicas, 10*time.Second, func(ctx context.Context, conn grpc.ClientConnInterface) (core.Manifest, error) {
		answer, err := api.NewShardsClient(conn).FetchManifest(ctx, &api.FetchManifestRequest{Digest: want[:]})
		if err != nil {
			return core.Manifest{}, err
		}
		m, err := core.ParseManifest(answer.Manifest)
		if err == nil && m.Digest() != want {
			err = fmt.Errorf("the coordinator sent the manifest %s instead of %s", m.Digest(), want)
		}
		return m, err
	})
}

// shardSource gets shards from the cache, and from the replicas into it.
type shardSource struct {
	sets  Sets
	cache ShardCache // may be nil
	meter *meter     // nil unless all shards are read, one after the other
}

// Get returns a shard.
func (s *shardSource) Get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	b, err := s.get(ctx, sha)
	if err == nil && s.meter != nil {
		s.meter.add(len(b))
	}
	return b, err
}

func (s *shardSource) get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	if s.cache != nil {
		if b, err := s.cache.Get(sha); err == nil {
			return b, nil
		}
	}
	b, err := s.download(ctx, sha)
	if s.sets.Fetched != nil {
		s.sets.Fetched(err)
	}
	if err != nil {
		return nil, fmt.Errorf("shard %s: %w", sha, err)
	}
	if s.cache != nil {
		s.sets.cached(s.keep(sha, b))
	}
	return b, nil
}

func (s *shardSource) download(ctx context.Context, sha digest.Sum) ([]byte, error) {
	if s.sets.Shortcut != nil {
		if b, ok := s.sets.Shortcut.Shard(ctx, sha); ok {
			return b, nil
		}
	}
	return Ask(ctx, s.sets.Replicas, time.Minute, func(ctx context.Context, conn grpc.ClientConnInterface) ([]byte, error) {
		answer, err := api.NewShardsClient(conn).FetchShard(ctx, &api.FetchShardRequest{Sha256: sha[:]})
		if err != nil {
			return nil, err
		}
		if digest.Of(answer.Data) != sha {
			return nil, errors.New("the coordinator sent the wrong bytes")
		}
		return answer.Data, nil
	})
}

// ReadExample reads an example from the cache, or else from a replica. So the cache may be
// smaller than the set.
func (s *shardSource) ReadExample(ctx context.Context, shard core.Shard, i int, pixels []byte) error {
	sha, offset := shard.Digest(), shard.Offset(i)
	if s.cache != nil && s.cache.ReadAt(sha, pixels, offset) == nil {
		return nil
	}
	if s.sets.Shortcut != nil && s.sets.Shortcut.Part(ctx, sha, pixels, offset) {
		return nil
	}
	request := &api.FetchShardRequest{Sha256: sha[:], Offset: uint32(offset), Length: uint32(len(pixels))}
	answer, err := Ask(ctx, s.sets.Replicas, 10*time.Second, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.FetchShardResponse, error) {
		return api.NewShardsClient(conn).FetchShard(ctx, request)
	})
	if err == nil && len(answer.Data) != len(pixels) {
		return fmt.Errorf("the coordinator sent %d bytes of shard %s instead of %d", len(answer.Data), sha, len(pixels))
	}
	copy(pixels, answer.GetData())
	return err
}

// keep writes a shard to the cache and holds that within its bound.
func (s *shardSource) keep(sha digest.Sum, b []byte) error {
	err := s.cache.Put(sha, b)
	if limit := s.sets.CacheBytes; err == nil && limit > 0 {
		err = s.cache.Trim(limit)
	}
	return err
}

// Trouble tells why a lazy set waits for a shard.
func (s *shardSource) Trouble(err error) { s.sets.Trouble(err) }

// Ask calls one coordinator after the other until one answers. Each may take up to limit; 0
// means no limit. Ask starts with a different one each time, to spread the load. The error
// lists each reason once.
func Ask[T any](ctx context.Context, known func() []grpc.ClientConnInterface, limit time.Duration, call func(context.Context, grpc.ClientConnInterface) (T, error)) (T, error) {
	var none T
	var errs []error
	replicas := known()
	first := int(time.Now().UnixNano()/1000) % len(replicas)
	for i := range replicas {
		conn := replicas[(first+i)%len(replicas)]
		one, cancel := within(ctx, limit)
		got, err := call(one, conn)
		cancel()
		if err == nil {
			return got, nil
		}
		errs = append(errs, err)
	}
	return none, reasons(errs)
}

// reasons joins the errors of several replicas on one line, in an order that does not depend
// on which was asked first.
type reasons []error

func (r reasons) Error() string {
	texts := lists.Map(r, shortReason)
	slices.Sort(texts)
	return strings.Join(slices.Compact(texts), "; ")
}

func (r reasons) Unwrap() []error { return r }

// within is ctx with a limit of time, or as it is where that is 0.
func within(ctx context.Context, limit time.Duration) (context.Context, context.CancelFunc) {
	if limit == 0 {
		return ctx, func() {}
	}
	return context.WithTimeout(ctx, limit)
}
