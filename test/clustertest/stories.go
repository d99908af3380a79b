package clustertest

import (
	"flag"
	"fmt"
	"runtime"
	"runtime/debug"
	"strconv"
	"sync"
	"testing"

	"go.uber.org/goleak"

	"convoy/api"
	"convoy/internal/data/core"
	"convoy/internal/test/skip"
)

// Main runs a package's tests. Clusters wait more than they compute, so eight tests run
// side by side on two cores.
func Main(m *testing.M) {
	flag.Parse()
	cores := min(runtime.GOMAXPROCS(0), runtime.NumCPU())
	clusters := 4 * cores
	if skip.Race.On() { // one cluster fills a core there, and starved ones elect leaders all the time
		clusters = cores
	}
	if err := flag.Set("test.parallel", strconv.Itoa(clusters)); err != nil {
		panic(err)
	}
	debug.SetGCPercent(300) // messages make much garbage
	goleak.VerifyTestMain(m)
}

// Network has the layers of LeNet and a sixth of its parameters: three chunks of 4,096.
const Network = "{layers: [{type: conv, out: 4, kernel: 5, stride: 2}, {type: relu}, {type: maxpool, kernel: 2}, " +
	"{type: flatten}, {type: linear, out: 64}, {type: relu}, {type: linear, out: 10}]}"

// Job is a job on Small whose epochs have 13 training steps (6 with -short), the last
// of 3 examples for 8 micro-batches, and an evaluation.
func Job(epochs int, seed int) string {
	return fmt.Sprintf("model: %s\ndata: {name: small, dir: .}\nepochs: %d\nbatch: 8\nseed: %d\noptimizer: {lr: 0.05, momentum: 0.5}\n", Network, epochs, seed)
}

// AllReduceJob is a job on Small with little arithmetic, but a gradient that two or more
// workers add themselves: 0.9 MB of sums, and the factors of one layer.
func AllReduceJob(epochs int) string {
	return fmt.Sprintf(`name: spread
model:
  layers:
    - {type: maxpool, kernel: 4}
    - {type: conv, out: 32, kernel: 3}
    - {type: relu}
    - {type: conv, out: 272, kernel: 5}
    - {type: flatten}
    - {type: linear, out: 256}
    - {type: tanh}
    - {type: linear, out: 10}
data: {name: small, dir: .}
batch: 8
optimizer: {lr: 0.01, momentum: 0.5}
epochs: %d
`, epochs)
}

// OnWorkers returns a job file that waits for n workers and keeps them. Its recipe is the
// same.
func OnWorkers(n int, file string) string { return fmt.Sprintf("%sworkers: {min: %d}\n", file, n) }

// FaultJob lasts long enough for a fault to strike in its middle; with -short, as under
// the race detector, a step takes longer and fewer will do.
func FaultJob() string {
	if testing.Short() {
		return Job(8, 3)
	}
	return Job(12, 3)
}

// HashOf is the digest that a job on Small ends with on a new cluster.
func HashOf(t testing.TB, cfg Config, file string) string {
	t.Helper()
	c := Start(t, cfg)
	return c.WaitDone(c.Submit(file, Small())).Digest
}

// alone has the digests that Alone knows, by job file.
var alone = struct {
	sync.Mutex
	digests map[string]string
}{digests: map[string]string{}}

// Alone is the digest that a job on Small ends with on one worker in one process. Each job
// is computed once, for all tests of a package.
func Alone(t testing.TB, file string) string {
	t.Helper()
	alone.Lock()
	defer alone.Unlock()
	if alone.digests[file] == "" {
		alone.digests[file] = HashOf(t, Config{Workers: 1}, file)
	}
	return alone.digests[file]
}

// CheckLedger requires every step once, in order, with every micro-batch computed once.
func CheckLedger(t testing.TB, rows []*api.LedgerRow, done *api.JobStatus) {
	t.Helper()
	if uint64(len(rows)) != done.Steps {
		t.Fatalf("the ledger has %d rows, want %d", len(rows), done.Steps)
	}
	for i, r := range rows {
		if r.Step != uint64(i) {
			t.Fatalf("row %d is of step %d", i, r.Step)
		}
		seen := make([]int, 8)
		for _, s := range r.Shares {
			for m := s.Low; m < s.High; m++ {
				seen[m]++
			}
		}
		for m, n := range seen {
			if n > 1 {
				t.Errorf("step %d: micro-batch %d counted %d times", i, m, n)
			}
		}
	}
}

// Small is a data set of a hundred examples of the built-in digits, in sizes that
// no batch and no number of micro-batches divides; with -short, as under the race
// detector, which makes computing twenty times slower, it is half of that.
var Small = sync.OnceValue(func() *core.Set { return small(4 << 20) })

// Sharded is Small in shards of 5 examples.
var Sharded = sync.OnceValue(func() *core.Set { return small(4 << 10) })

func small(shard int) *core.Set {
	if testing.Short() {
		return Digits(43, 5, shard)
	}
	return Digits(99, 31, shard)
}

// Digits is a data set called small with the first examples of the built-in digits,
// in shards of the given size in bytes.
func Digits(train, test, shard int) *core.Set {
	all := core.Digits()
	about := all.Manifest
	about.Name, about.Generator = "small", 0
	set, err := core.ImportInShards(about, first{all.Train, train}, first{all.Test, test}, shard)
	if err != nil {
		panic(err)
	}
	return set
}

// first is the first n examples of a split.
type first struct {
	core.Split
	n int
}

func (f first) Len() int { return f.n }
