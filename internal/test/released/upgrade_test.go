//go:build released

package released

import (
	"bytes"
	"context"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/runs/rundir"
	"convoy/internal/test/binaries"
	"convoy/internal/test/testports"
)

// longJob has many cheap steps, so that it outlasts the upgrade.
const longJob = `name: long
model:
  layers: [{type: flatten}, {type: linear, out: 10}]
data: digits
batch: 32
micro_batches: 2
epochs: 2
optimizer: {lr: 0.01}
checkpoint: {every: 100}
`

// rolling is three coordinators with NATS inside, and two workers.
type rolling struct {
	t      *testing.T
	dir    string
	addr   map[string]string   // of the coordinators
	args   map[string][]string // of all processes, the program first
	client *client.Client
	direct map[string]api.JobsClient // see own

	mu      sync.Mutex // for writing running, and for brake
	running map[string]*exec.Cmd
}

func startRolling(t *testing.T, old *release) *rolling {
	r := &rolling{t: t, dir: t.TempDir(), addr: map[string]string{}, args: map[string][]string{}, running: map[string]*exec.Cmd{}, direct: map[string]api.JobsClient{}}
	var addrs, peers, nats, routes []string
	for _, id := range []string{"a", "b", "c"} {
		addr, raft, bus, route := testports.Address(t), testports.Address(t), testports.Address(t), testports.Address(t)
		addrs, peers = append(addrs, addr), append(peers, id+"="+addr+"/"+raft)
		nats, routes = append(nats, "nats://"+bus), append(routes, "nats://"+route)
		r.addr[id] = addr
		r.args[id] = []string{"coordinator", "serve", "--id", id, "--data", id, "--listen", addr, "--raft-listen", raft, "--nats-listen", bus, "--nats-cluster-listen", route}
	}
	for id := range r.addr {
		r.args[id] = append(r.args[id], "--peers", strings.Join(peers, ","), "--nats-routes", strings.Join(routes, ","))
		r.start(id, old.programs)
	}
	r.client = r.dial(strings.Join(addrs, ","))
	r.await("a leader", func() bool { return r.cluster().Leader != "" })
	for _, id := range []string{"w1", "w2"} {
		r.args[id] = []string{"worker", "--id", id, "--threads", "1", "--cache", id, "--addr", strings.Join(addrs, ","), "--nats", strings.Join(nats, ",")}
		r.start(id, old.programs)
	}
	write(t, r.dir, "job.yaml", longJob)
	return r
}

func (r *rolling) must(err error) {
	r.t.Helper()
	if err != nil {
		r.t.Fatal(err)
	}
}

func (r *rolling) dial(addresses string) *client.Client {
	c, err := client.Dial(addresses, client.Options{Timeout: time.Minute})
	r.must(err)
	r.t.Cleanup(func() { r.must(c.Close()) })
	return c
}

func (r *rolling) start(id, bin string) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.running[id] = (&cluster{dir: r.dir}).process(r.t, bin, r.args[id][0], r.args[id][1:]...)
}

func (r *rolling) upgrade(id string) {
	r.must(r.running[id].Process.Signal(syscall.SIGTERM))
	r.must(r.running[id].Wait())
	r.start(id, binaries.Build(r.t))
}

func (r *rolling) await(what string, holds func() bool) {
	r.t.Helper()
	for limit, again := time.After(time.Minute), time.Tick(20*time.Millisecond); !holds(); {
		select {
		case <-again:
		case <-limit:
			r.t.Fatalf("waited in vain for %s: %v", what, r.cluster())
		}
	}
}

func (r *rolling) cluster() *api.ClusterStatus {
	s, err := r.client.Cluster(r.t.Context())
	r.must(err)
	return s
}

func (r *rolling) job(id string) *api.JobStatus {
	s, err := r.client.Status(r.t.Context(), id)
	r.must(err)
	return s
}

func (r *rolling) command(bin string, args ...string) string {
	r.t.Helper()
	return strings.TrimSpace(succeed(r.t, bin, "coordinator", r.dir, append(args, "--addr", r.addr["a"])...))
}

// goesOn waits until more steps are committed, and all coordinators hold them.
func (r *rolling) goesOn(job, when string) {
	r.t.Helper()
	step := r.job(job).Step + 10
	r.t.Logf("step %d %s", step, when)
	r.await("steps "+when, func() bool {
		s := r.job(job)
		if s.Phase.Ended() {
			r.t.Fatalf("the job is %v %s: %s", s.Phase, when, s.Reason)
		}
		return s.Committed > step && !slices.ContainsFunc(r.cluster().Replicas, func(c *api.ReplicaStatus) bool { return c.Step < step })
	})
}

// brake suspends the workers while a job is ahead of 100 steps a second, until ctx ends.
// Otherwise a fast machine would finish it before the upgrade.
func (r *rolling) brake(ctx context.Context, job string) {
	signal := func(s syscall.Signal) {
		r.mu.Lock()
		defer r.mu.Unlock()
		for _, id := range []string{"w1", "w2"} {
			_ = r.running[id].Process.Signal(s) // it may just be replaced
		}
	}
	defer signal(syscall.SIGCONT)
	for begun := time.Now(); ctx.Err() == nil; <-time.After(50 * time.Millisecond) {
		signal(syscall.SIGSTOP) // the answer may take an election
		if s, _ := r.client.Status(ctx, job); float64(s.GetStep()) < 100*time.Since(begun).Seconds() {
			signal(syscall.SIGCONT)
		}
	}
}

func (r *rolling) lead(id string) {
	r.await(id+" to lead", func() bool {
		_, err := r.client.TransferLeader(r.t.Context(), id)
		return err == nil && r.cluster().Leader == id
	})
}

// own returns the status of a job as one coordinator has it, or nil.
func (r *rolling) own(id, job string) *api.JobStatus {
	if r.direct[id] == nil {
		r.direct[id] = api.NewJobsClient(r.dial(r.addr[id]).Connections()[0])
	}
	s, _ := r.direct[id].Status(metadata.AppendToOutgoingContext(r.t.Context(), "convoy-local", "1"), &api.JobRequest{Job: job}) // it may be starting
	return s
}

// agree waits until all coordinators have the same status and ledger of a job.
func (r *rolling) agree(job string) {
	ledger := func(id string) []byte {
		b, _ := os.ReadFile(rundir.Ledger(rundir.Job(filepath.Join(r.dir, id), job))) // it may still come
		return b
	}
	for id := range r.addr {
		r.await(id+" to agree on "+job, func() bool {
			return proto.Equal(r.own(id, job), r.job(job)) && len(ledger(id)) > 0 && bytes.Equal(ledger(id), ledger("a"))
		})
	}
}

// TestRollingUpgrade replaces each process of a released cluster while a job runs.
func TestRollingUpgrade(t *testing.T) { each(t, testRollingUpgrade) }

func testRollingUpgrade(t *testing.T, old *release) {
	now, r := binaries.Build(t), startRolling(t, old)
	want := parse(t, succeed(t, old.programs, "coordinator", r.dir, "train", "--job", "job.yaml", "--out", "alone", "--no-progress", "-o", "json"))
	job := r.command(old.programs, "job", "submit", "job.yaml")
	braking, release := context.WithCancel(t.Context())
	defer release()
	go r.brake(braking, job)
	queued := r.command(old.programs, "job", "submit", "job.yaml", "--set", "batch=2000")
	r.goesOn(job, "before the upgrade")
	for _, id := range []string{"a", "b"} {
		r.upgrade(id)
		r.goesOn(job, "after the upgrade of "+id)
		for _, leader := range []string{"c", id} {
			r.lead(leader)
			r.goesOn(job, "while "+leader+" leads")
		}
	}
	adam := []string{"job", "submit", "job.yaml", "--set", "optimizer.type=adam", "--set", "epochs=1000", "--set", "workers.max=1"}
	if old.format == 1 {
		if s := ask(t, now, "coordinator", r.dir, append(adam, "--addr", r.addr["c"])...); s.code == 0 || !strings.Contains(s.stderr, "earlier release") {
			t.Fatalf("a job that c cannot run: %+v", s)
		}
	} else { // a cluster of both releases takes jobs and cancels them, and all agree on that
		for _, set := range []string{"checkpoint.best=macro_f1", "local_steps=4", "drop_last=true"} {
			if s := ask(t, now, "coordinator", r.dir, append(adam, "--set", set, "--addr", r.addr["a"])...); s.code == 0 || !strings.Contains(s.stderr, "earlier release") {
				t.Fatalf("a job with %s, which c cannot follow: %+v", set, s)
			}
		}
		cancelled := r.command(now, append(adam, "--set", "name=cancelled")...)
		r.await("a step of another job", func() bool { return r.job(cancelled).Committed > 0 })
		r.command(now, "job", "cancel", cancelled)
		r.await("c to end the job at the same step", func() bool { // the releases word the reason differently
			own, want := r.own("c", cancelled), r.job(cancelled)
			return own.GetPhase() == want.Phase && own.GetCommitted() == want.Committed && own.GetCheckpointStep() == want.CheckpointStep
		})
	}
	r.upgrade("c")
	r.await("version 2 of the log, which tags need", func() bool {
		_, err := api.NewExperimentsClient(r.client.Connections()[0]).Label(t.Context(), &api.JobLabel{Job: job, Add: []string{"upgraded"}})
		return err == nil
	})
	r.goesOn(job, "with the released workers")
	for _, id := range []string{"w1", "w2"} {
		r.upgrade(id)
		r.goesOn(job, "after the upgrade of "+id)
	}
	release()
	for _, id := range []string{job, queued} {
		r.command(now, "job", "watch", id)
		r.agree(id)
	}
	if got := r.job(job).Digest; got != want.Digest || got == "" {
		t.Errorf("digest %s, the release gives %s", got, want.Digest)
	}
	if got, want := r.job(job).CheckpointSha256, modelSum(t, filepath.Join(r.dir, "alone")); got != want {
		t.Errorf("the model has SHA-256 %s, the release writes %s", got, want)
	}
	one, other := r.command(now, adam...), r.command(now, adam...)
	r.await("two jobs side by side", func() bool { return r.job(one).Committed > 0 && r.job(other).Committed > 0 })
	r.await("the metrics of a new job", func() bool { return r.job(one).TestMeasured != nil })
	measured := r.job(one).Step
	r.await("their commit", func() bool { return r.job(one).Committed >= measured })
	if old.format >= 2 { // a client that is not upgraded accepts the chains of rows with metrics
		r.command(old.programs, "job", "verify", one, "--steps", "0")
	}
	r.command(now, "job", "delete", queued, "--yes")
	for id := range r.addr {
		r.await("the deletion on "+id, func() bool {
			_, err := os.Stat(rundir.Job(filepath.Join(r.dir, id), queued))
			return os.IsNotExist(err)
		})
	}
}
