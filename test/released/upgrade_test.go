//go:build released

package released

import (
	"bytes"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"syscall"
	"testing"

	"google.golang.org/grpc/metadata"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/testenv"
	"convoy/keys"
)

// longJob has many cheap steps.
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
	t       *testing.T
	dir     string
	addr    map[string]string   // of the coordinators
	args    map[string][]string // of all processes, the program first
	client  *client.Client
	direct  map[string]api.JobsClient // see own
	running map[string]*exec.Cmd
	admin   *keys.Ring

	security func(name string) []string // returns the flags of a process, or of the admin ada
}

func newRolling(t *testing.T) *rolling {
	return &rolling{t: t, dir: t.TempDir(), addr: map[string]string{}, args: map[string][]string{}, running: map[string]*exec.Cmd{}, direct: map[string]api.JobsClient{}}
}

// startRolling starts a cluster with a release's programs and keys.
func startRolling(t *testing.T, old *built) *rolling {
	r := newRolling(t)
	succeed(t, old.programs, "coordinator", r.dir, strings.Fields("keys init keys --key coordinator:a --key coordinator:b --key coordinator:c --key worker:w1 --key worker:w2 --key worker:w3 --key admin:ada")...)
	var err error
	r.admin, err = keys.Open(filepath.Join(r.dir, "keys", "ada"))
	must(t, err)
	r.security = keyOf
	r.startRelease(old)
	return r
}

// startRelease starts the processes with a release's programs.
func (r *rolling) startRelease(old *built) {
	t := r.t
	var addrs, peers, nats, routes []string
	for _, id := range []string{"a", "b", "c"} {
		addr, raft, bus, route := testenv.ReserveAddress(t), testenv.ReserveAddress(t), testenv.ReserveAddress(t), testenv.ReserveAddress(t)
		addrs, peers = append(addrs, addr), append(peers, id+"="+addr+"/"+raft)
		nats, routes = append(nats, "nats://"+bus), append(routes, "nats://"+route)
		r.addr[id] = addr
		r.args[id] = []string{"coordinator", "serve", "--id", id, "--store", id, "--http", "off", "--listen", addr, "--raft-listen", raft, "--nats-listen", bus, "--nats-cluster-listen", route}
	}
	for id := range r.addr {
		r.args[id] = append(r.args[id], "--peers", strings.Join(peers, ","), "--nats-routes", strings.Join(routes, ","))
		r.start(id, old.programs)
	}
	r.client = r.dial(strings.Join(addrs, ","))
	r.await("a leader", func() bool { return r.cluster().Leader != "" })
	for _, id := range []string{"w1", "w2", "w3"} {
		r.args[id] = []string{"worker", "--id", id, "--threads", "1", "--cache", id, "--addr", strings.Join(addrs, ","), "--nats", strings.Join(nats, ",")}
	}
	r.start("w1", old.programs)
	r.start("w2", old.programs)
	write(t, r.dir, "job.yaml", longJob)
}

func (r *rolling) dial(addresses string) *client.Client {
	c, err := client.Dial(addresses, client.Options{Timeout: testenv.PatienceLimit, Keys: r.admin})
	must(r.t, err)
	r.t.Cleanup(func() { must(r.t, c.Close()) })
	return c
}

func (r *rolling) start(id, bin string) {
	r.running[id] = (&cluster{dir: r.dir}).process(r.t, bin, r.args[id][0], slices.Concat(r.args[id][1:], r.security(id))...)
}

func keyOf(name string) []string { return []string{"--tls", filepath.Join("keys", name)} }

func (r *rolling) upgrade(id string) {
	must(r.t, r.running[id].Process.Signal(syscall.SIGTERM))
	must(r.t, r.running[id].Wait())
	r.start(id, testenv.BuildPrograms(r.t))
}

func (r *rolling) await(what string, holds func() bool) {
	r.t.Helper()
	if !eventually(holds) {
		r.t.Fatalf("waited in vain for %s: %v", what, r.cluster())
	}
}

func (r *rolling) cluster() *api.ClusterStatus {
	s, err := r.client.Cluster(r.t.Context())
	must(r.t, err)
	return s
}

func (r *rolling) job(id string) *api.JobStatus {
	s, err := r.client.Status(r.t.Context(), id)
	must(r.t, err)
	return s
}

func (r *rolling) command(bin string, args ...string) string {
	r.t.Helper()
	return strings.TrimSpace(succeed(r.t, bin, "coordinator", r.dir, slices.Concat(args, r.security("ada"), []string{"--addr", r.addr["a"]})...))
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

// TestRollingUpgrade replaces each process of a cluster of the previous release, while one job runs and
// another one waits. No machine is fast enough to finish the first, and the second needs a third worker.
// Coordinators of each release lead workers of each release, and the release's client is used to the end.
func TestRollingUpgrade(t *testing.T) {
	t.Parallel()
	now, old := testenv.BuildPrograms(t), previous.build(t)
	r := startRolling(t, old)
	short := []string{"job.yaml", "--set", "batch=2000", "--set", "micro_batches=4"}
	want := trainAlone(t, old, r.dir, append([]string{"--job"}, short...)...)
	job := r.command(old.programs, "job", "submit", "job.yaml", "--set", "epochs=1000")
	queued := r.command(now, append([]string{"job", "submit", "--set", "workers.min=3"}, short...)...)
	r.goesOn(job, "before the upgrade")
	r.upgrade("w1")
	for _, id := range []string{"a", "b"} {
		r.upgrade(id)
		r.goesOn(job, "after the upgrade of "+id)
		for _, leader := range []string{"c", id} {
			r.lead(leader)
			r.goesOn(job, "while "+leader+" leads")
			r.await("two usable workers while "+leader+" leads", func() bool {
				usable := slices.DeleteFunc(r.cluster().Workers, func(w *api.WorkerStatus) bool { return w.Problem != "" || w.Job != job })
				return len(usable) == 2
			})
		}
	}
	for _, id := range []string{"c", "w2"} {
		r.upgrade(id)
		r.goesOn(job, "after the upgrade of "+id)
	}
	r.command(old.programs, "job", "cancel", job)
	r.agree(job)
	t.Log(r.command(old.programs, "job", "verify", job)) // the release computes every step again
	r.start("w3", old.programs)
	r.command(old.programs, "job", "watch", queued)
	r.agree(queued)
	if got := r.job(queued).Digest; got != want.Digest || got == "" {
		t.Errorf("digest %s, the release gives %s", got, want.Digest)
	}
	if got, want := r.job(queued).CheckpointSha256, want.ModelSum; got != want {
		t.Errorf("the model has SHA-256 %s, the release writes %s", got, want)
	}
	r.command(now, "job", "delete", queued, "--yes")
	for id := range r.addr {
		r.await("the deletion on "+id, func() bool {
			_, err := os.Stat(rundir.Job(filepath.Join(r.dir, id), queued))
			return os.IsNotExist(err)
		})
	}
}
