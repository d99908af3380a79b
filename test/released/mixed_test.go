//go:build released

package released

import (
	"fmt"
	"image"
	"strings"
	"testing"

	"convoy/internal/test/datafiles"
	"convoy/internal/test/testenv"
)

// frozenJob has a backbone whose features are shared.
const frozenJob = `model:
  layers: [{type: conv, out: 8, kernel: 3}, {type: conv, out: 16, kernel: 3}, {type: relu}, {type: gap}, {type: linear, out: 2}]
  freeze: backbone
epochs: 3
batch: 16
micro_batches: 4
optimizer: {lr: 0.1}
`

// TestMixedWorkers: a released worker downloads shards and computes its own features, while a new
// one streams examples and shares them. Each release's worker is tried with each release's coordinator.
func TestMixedWorkers(t *testing.T) { since(t, 3, live(testMixedWorkers)) }

func testMixedWorkers(t *testing.T, old *built) {
	now, want := testenv.BuildPrograms(t), ""
	for _, c := range []struct{ first, second, client string }{{old.programs, now, now}, {now, old.programs, old.programs}} {
		cl := newCluster(t)
		for i := range 80 {
			img := image.NewGray(image.Rect(0, 0, 72, 72))
			copy(img.Pix, datafiles.Noise(len(img.Pix) + i)[i:])
			name := fmt.Sprintf("photos/%d/%d.png", i%2, i)
			write(t, cl.dir, name, string(datafiles.PNG(t, img)))
		}
		write(t, cl.dir, "job.yaml", frozenJob+"data: {name: photos, dir: photos}\n")
		if want == "" {
			want = parse(t, succeed(t, old.programs, "coordinator", cl.dir, strings.Fields("train --job job.yaml --no-progress -o json")...)).Digest
		}
		cl.start(t, c.first)
		cl.process(t, c.second, "worker", "--addr", cl.addr, "--nats", "nats://"+cl.nats, "--id", "w2", "--threads", "1", "--cache", "cache")
		id := strings.TrimSpace(succeed(t, c.client, "coordinator", cl.dir, "job", "submit", "job.yaml", "--set", "workers.min=2", "--addr", cl.addr))
		if got := parse(t, succeed(t, now, "coordinator", cl.dir, "job", "watch", id, "-o", "json", "--addr", cl.addr)).Digest; got != want || got == "" {
			t.Errorf("with the coordinator of %s the digest is %s, want %s", c.first, got, want)
		}
		cl.stop(t)
	}
}
