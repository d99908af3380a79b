package stories

import (
	"context"
	"encoding/binary"
	"math/rand/v2"
	"path"
	"strings"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/data"
	"convoy/internal/cluster/bus"
	"convoy/internal/cluster/compute"
	"convoy/internal/cluster/metrics"
	"convoy/internal/data/core"
	"convoy/internal/lists"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
	"convoy/worker"
)

// noise has n random images, from the first of an endless series on. They are large enough to be streamed.
type noise struct{ first, n int }

func (s noise) Len() int { return s.n }

func (s noise) Example(i int, pixels []byte) int {
	var seed [32]byte
	binary.LittleEndian.PutUint64(seed[:], uint64(s.first+i))
	_, _ = rand.NewChaCha8(seed).Read(pixels) // it never fails
	return (s.first + i) % 2
}

const noiseTrain, noiseTest = 400, 24

func noiseSet(t *testing.T, first int) *data.Set {
	set, err := core.ImportInShards(data.Manifest{Name: "noise", Classes: 2, Channels: 3, Height: 40, Width: 40}, noise{first, noiseTrain}, noise{1 << 20, noiseTest}, 100_000)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

const (
	streamedJob = "model: {layers: [{type: gap}, {type: linear, out: 2}]}\ndata: {name: noise, dir: .}\nepochs: 1\nbatch: 16\nmicro_batches: 4\noptimizer: {lr: 0.1}\n"
	frozenJob   = `model:
  layers: [{type: conv, out: 16, kernel: 3}, {type: conv, out: 24, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 2}]
  freeze: backbone
data: {name: noise, dir: .}
epochs: 3
batch: 50
micro_batches: 2
optimizer: {lr: 0.1}
`
)

// A tap sees the calls of workers to coordinators, and their metrics.
type tap struct {
	before  func(ctx context.Context, worker, method string) // may be nil
	after   func(reply any)                                  // may be nil
	metrics []*metrics.Worker
}

type tapped struct {
	grpc.ClientConnInterface
	tap    *tap
	worker string
}

func (c tapped) Invoke(ctx context.Context, method string, in, out any, options ...grpc.CallOption) error {
	if c.tap.before != nil {
		c.tap.before(ctx, c.worker, path.Base(method))
	}
	if c.tap.after != nil {
		defer c.tap.after(out)
	}
	return c.ClientConnInterface.Invoke(ctx, method, in, out, options...)
}

func (p *tap) addWorkers(c *clustertest.Cluster, n int) {
	for range n {
		c.AddWorkerWith(func(cfg *worker.Config) {
			id, replicas := cfg.ID, cfg.CoordinatorConns
			cfg.CoordinatorConns = func() []grpc.ClientConnInterface {
				return lists.Map(replicas(), func(conn grpc.ClientConnInterface) grpc.ClientConnInterface { return tapped{conn, p, id} })
			}
			p.metrics = append(p.metrics, cfg.Metrics)
		})
	}
}

// counts returns the bytes that all workers have downloaded, and the images that have passed their frozen layers.
func (p *tap) counts() (bytes, features int64) {
	value := func(c prometheus.Counter) int64 {
		var m dto.Metric
		_ = c.Write(&m) // a counter never fails
		return int64(m.Counter.GetValue())
	}
	for _, m := range p.metrics {
		bytes, features = bytes+value(m.DatasetBytesDownloaded), features+value(m.FeatureExtractionImages)
	}
	return bytes, features
}

// plainDigest is that of one worker that neither streams nor shares.
func plainDigest(t *testing.T, file string, set *data.Set) string {
	c := clustertest.Start(t, clustertest.Config{})
	c.AddWorkerWith(func(cfg *worker.Config) {
		cfg.FeatureCache = compute.NewFeatureCache(0)
		cfg.OpenDataset = func(context.Context, context.Context, job.Recipe) (*data.Set, *core.Lazy, error) {
			return set, nil, nil
		}
	})
	return c.WaitDone(c.Submit(file, set)).Digest
}

// TestWorkersFetchWhatTheyLack: a set travels once, and its next version costs the new images.
func TestWorkersFetchWhatTheyLack(t *testing.T) {
	t.Parallel()
	c, p, set := clustertest.Start(t, clustertest.Config{}), &tap{}, noiseSet(t, 0)
	p.addWorkers(c, 1)
	file := streamedJob + "sampling: balanced\n" // which needs all labels first
	if got, want := c.WaitDone(c.Submit(file, set)).Digest, plainDigest(t, file, set); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	image := int64(set.Manifest.ImageBytes())
	first, _ := p.counts()
	c.WaitDone(c.Submit(streamedJob, noiseSet(t, 4)))
	if both, _ := p.counts(); first != (noiseTrain+noiseTest)*image || both-first != 4*image {
		t.Errorf("%d and then %d images were downloaded", first/image, (both-first)/image)
	}
}

// TestFeaturesOnce: all workers divide the pass, although the job has two micro-batches. A later job
// needs neither the pass nor the images, unless it has audits.
func TestFeaturesOnce(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c, p, set := clustertest.Start(t, clustertest.Config{}), &tap{}, noiseSet(t, 0)
	var joined sync.Map
	var count atomic.Int64
	together := make(chan struct{})
	p.before = func(_ context.Context, worker, method string) {
		if method != "ShareFeatures" {
			return
		}
		if _, was := joined.LoadOrStore(worker, nil); !was && count.Add(1) == 4 {
			close(together)
		}
		<-together
	}
	p.addWorkers(c, 4)
	if got, want := c.WaitDone(c.Submit(frozenJob, set)).Digest, plainDigest(t, frozenJob, set); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
	bytes, features := p.counts()
	if all := int64(noiseTrain + noiseTest); features < all || features >= 2*all { // a worker that stalls loses its claims
		t.Errorf("%d of %d images passed the frozen layers", features, all)
	}
	c.WaitDone(c.Submit(strings.Replace(frozenJob, "lr: 0.1", "lr: 0.2", 1), set))
	if moreBytes, more := p.counts(); more > features || moreBytes > bytes {
		t.Errorf("a later job computed %d features, and downloaded %d bytes", more-features, moreBytes-bytes)
	}
	c.WaitDone(c.Submit(frozenJob+"audit: 0.1\n", set))
	if _, more := p.counts(); more-features < noiseTrain+noiseTest {
		t.Errorf("a job with audits computed only %d features", more-features)
	}
}

// TestKilledWhileLoading kills a worker and the leader in the middle of a fetch, and of the pass for
// features. Workers may cache a twentieth of the set, and the copy of another coordinator is damaged.
func TestKilledWhileLoading(t *testing.T) {
	skip.Long(t, skip.Race)
	for method, file := range map[string]string{"FetchExamples": streamedJob, "ShareFeatures": frozenJob} {
		t.Run(method, func(t *testing.T) {
			t.Parallel()
			set, p := noiseSet(t, 0), &tap{}
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, DataMemory: set.Manifest.Bytes() / 20})
			var calls atomic.Int64
			reached, killed := make(chan string, 1), make(chan struct{})
			p.before = func(ctx context.Context, worker, called string) {
				if called != method {
					return
				}
				n := calls.Add(1)
				if n == 15 {
					reached <- worker
				}
				if n >= 15 {
					select {
					case <-killed:
					case <-ctx.Done():
					}
				}
			}
			id := c.Submit(file, set)
			leader, follower := c.Leader(), c.Follower()
			for id := range c.Replicas {
				c.Eventually("the shards on "+id, func(context.Context) bool {
					store, err := core.OpenStore(path.Join(c.Dir, id, "data"))
					return err == nil && len(store.Lacking(set.Manifest)) == 0
				})
			}
			spoil(c, follower, kinds["shard"], damages[1].do)
			p.addWorkers(c, 3)
			victim := <-reached
			c.WaitFor(id, func(s *api.JobStatus) bool {
				return s.Extraction != nil || strings.Contains(s.Reason, "waiting for data")
			})
			c.KillWorker(victim)
			c.Kill(leader)
			close(killed)
			done := c.WaitDone(id)
			if want := plainDigest(t, file, set); done.Digest != want {
				t.Errorf("digest %s, want %s", done.Digest, want)
			}
			clustertest.CheckLedger(t, c.Rows(id), done)
		})
	}
}

// TestQuarantineDropsFeatures: once an audit has found a worker wrong, what it delivered for an
// earlier job is computed again.
func TestQuarantineDropsFeatures(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	var wrong atomic.Bool
	c := clustertest.Start(t, clustertest.Config{Wrap: func(id string, c bus.Transport) bus.Transport { return sometimes{c, &wrong, id == "w1"} }})
	p, set := &tap{}, noiseSet(t, 0)
	p.addWorkers(c, 1)
	want := c.WaitDone(c.Submit(frozenJob, set)).Digest
	p.addWorkers(c, 2)
	wrong.Store(true)
	c.WaitDone(c.Submit(clustertest.OnWorkers(3, streamedJob+"audit: 1\n"), set))
	_, before := p.counts()
	got := c.WaitDone(c.Submit(frozenJob, set)).Digest
	if _, after := p.counts(); after-before < noiseTrain+noiseTest || got != want {
		t.Errorf("%d features were computed again; digest %s, want %s", after-before, got, want)
	}
}

// sometimes spoils the results of a faulty worker once it has gone wrong.
type sometimes struct {
	bus.Transport
	wrong  *atomic.Bool
	faulty bool
}

func (s sometimes) Publish(subject string, m bus.Message) error {
	if s.faulty && s.wrong.Load() {
		return spoils{s.Transport}.Publish(subject, m)
	}
	return s.Transport.Publish(subject, m)
}
