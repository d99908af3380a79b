//go:build released

package released

import (
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"convoy/internal/test/testenv"
)

const mixedJob = `model:
  layers: [{type: conv, out: 64, kernel: 14, stride: 14}, {type: relu}, {type: conv, out: 64, kernel: 1}, {type: relu}, {type: gap}, {type: linear, out: 10}]
data: digits
epochs: 1
batch: 1024
micro_batches: 4
optimizer: {lr: 0.1}
precision: mixed
`

// TestMixedPrecision: none of releases 1 to 4 computes a job in mixed precision, or with its model.
// Each would get other bits.
func TestMixedPrecision(t *testing.T) {
	between(t, 1, 4, live(func(t *testing.T, old *built) { testNewerJob(t, old, mixedJob, `precision`) }))
}

// An imported module may have only old types of layers, but it always names them.
const namedJob = `model:
  layers: [{type: conv, name: conv1, out: 8, kernel: 14, stride: 14}, {type: flatten}, {type: linear, name: fc, out: 10}]
data: digits
epochs: 1
batch: 1024
`

func TestNamedLayers(t *testing.T) {
	between(t, 5, 5, live(func(t *testing.T, old *built) { testNewerJob(t, old, namedJob, `unknown\s+attribute`) }))
}

// Releases before 7 lack Muon.
func TestMuonJob(t *testing.T) {
	const file = "model: lenet-relu\ndata: digits\nepochs: 1\noptimizer: muon\n"
	between(t, 6, 6, live(func(t *testing.T, old *built) { testNewerJob(t, old, file, `muon|iterations`) }))
}

// A worker of release 7 ignores the key in the recipe's JSON, and would send full gradients. It must notice that
// it has not read the whole recipe.
func TestLowRankJob(t *testing.T) {
	const file = "model: lenet-relu\ndata: digits\nepochs: 1\nlow_rank: 8\n"
	between(t, 7, 7, live(func(t *testing.T, old *built) { testNewerJob(t, old, file, `low_rank`) }))
}

// testNewerJob wants all programs of a release to refuse a job. cause matches what they say about it.
func testNewerJob(t *testing.T, old *built, file, cause string) {
	refusal := regexp.MustCompile(cause + `|same\s+release`)
	now, cl := testenv.BuildPrograms(t), newCluster(t)
	write(t, cl.dir, "job.yaml", file)
	want := parse(t, succeed(t, now, "coordinator", cl.dir, strings.Fields("train --job job.yaml --out run --no-progress -o json")...)).Digest
	refuses := func(bin, line string) {
		t.Helper()
		if s := ask(t, bin, "coordinator", cl.dir, strings.Fields(line)...); s.code == 0 || !refusal.MatchString(s.stderr) {
			t.Errorf("%s: exit code %d\n%s", line, s.code, s.stderr)
		}
	}
	refuses(old.programs, "train --job job.yaml")
	refuses(old.programs, "model eval run/model.safetensors")

	cl.start(t, old.programs)
	refuses(now, "job submit job.yaml --addr "+cl.addr)
	cl.stop(t)

	// The released worker is the only one until it has refused the job.
	cl.coordinator = cl.process(t, now, "coordinator", "serve", "--data", "data", "--listen", cl.addr, "--raft-listen", cl.raft, "--nats-listen", cl.nats)
	worker := func(bin, id string) *exec.Cmd {
		return cl.process(t, bin, "worker", "--addr", cl.addr, "--nats", "nats://"+cl.nats, "--id", id, "--threads", "1", "--cache", "cache-"+id)
	}
	if !eventually(func() bool { return ask(t, now, "coordinator", cl.dir, "healthcheck", "--addr", cl.addr).code == 0 }) {
		t.Fatal("the coordinator does not serve")
	}
	worker(old.programs, "released")
	id := strings.TrimSpace(succeed(t, now, "coordinator", cl.dir, "job", "submit", "job.yaml", "--addr", cl.addr))
	var status string
	if !eventually(func() bool {
		status = succeed(t, now, "coordinator", cl.dir, "job", "status", id, "--addr", cl.addr)
		return refusal.MatchString(status)
	}) {
		t.Fatalf("the job does not say why it waits:\n%s", status)
	}
	cl.worker = worker(now, "new")
	if got := parse(t, succeed(t, now, "coordinator", cl.dir, "job", "watch", id, "-o", "json", "--addr", cl.addr)).Digest; got != want || got == "" {
		t.Errorf("the digest is %s, want %s", got, want)
	}
	cl.stop(t)
}
