package train

import (
	"context"
	"fmt"
	"path/filepath"
	"slices"
	"sync/atomic"
	"testing"

	"convoy/digest"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// countingSource counts the bytes of the shards that are loaded into memory.
type countingSource struct {
	core.ExampleSource
	bytes *atomic.Int64
}

func (s countingSource) Get(ctx context.Context, sha digest.Sum) ([]byte, error) {
	b, err := s.ExampleSource.Get(ctx, sha)
	s.bytes.Add(int64(len(b)))
	return b, err
}

// Four workers load one copy of the data set, and the run's folder has one copy. With workers.min,
// the job starts only after all of them have opened the set.
func TestWorkersShareTheSet(t *testing.T) {
	files := datafiles.TinyCIFAR10()
	files["data_batch_1.bin"] = datafiles.CIFAR(8, slices.Repeat([]string{"\x00", "\x01"}, 1000)...)
	set, dir := datafiles.Write(t, files), t.TempDir()
	file, err := job.Parse(fmt.Appendf(nil, `
model: {layers: [{type: avgpool, kernel: 8}, {type: flatten}, {type: linear, out: 10}]}
data: {dir: %q, copies: ignore}
epochs: 1
batch: 128
workers: {min: 4}
`, set), "job.yaml")
	if err != nil {
		t.Fatal(err)
	}
	var loaded atomic.Int64
	count := func(s core.ExampleSource) core.ExampleSource { return countingSource{s, &loaded} }
	if _, err := Run(t.Context(), file, Options{Dir: dir, Workers: 4, Threads: 1, wrapSource: count}); err != nil {
		t.Fatal(err)
	}
	if shards := disk.Size(filepath.Join(dir, rundir.Data, "shards")); shards == 0 || loaded.Load() != shards {
		t.Errorf("the workers loaded %d bytes, and the shards have %d", loaded.Load(), shards)
	}
	size, stored := disk.Size(set), disk.Size(dir)-disk.Size(filepath.Join(dir, rundir.Raft))
	if stored < size || stored > size*5/4 {
		t.Errorf("the folder has %d bytes for a set of %d", stored, size)
	}
}
