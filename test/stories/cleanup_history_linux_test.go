package stories

import (
	"context"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/hashicorp/raft"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/test/testenv"
	"convoy/keys"
	"convoy/ps/control"
	"convoy/ps/raftnode"
	"convoy/test/clustertest"
)

// BenchmarkHistory measures a coordinator with many finished jobs.
func BenchmarkHistory(b *testing.B) {
	program := filepath.Join(testenv.BuildPrograms(b), "coordinator")
	defer func() { must(b, testenv.RemovePrograms()) }()
	for _, jobs := range []int{100, 10_000, 100_000} {
		b.Run(fmt.Sprint(jobs), func(b *testing.B) {
			c := clustertest.Start(b, clustertest.Config{Workers: 1})
			first := c.WaitDone(c.Submit(clustertest.Job(1, 1), clustertest.Digits(16, 5, 1<<20))).Job
			for id := range c.Workers {
				c.StopWorker(id)
			}
			c.StopReplica("r1")
			h := &pastJobs{b: b, dir: filepath.Join(c.Dir, "r1"), program: program, figures: map[string][]float64{}}
			h.grow(first, jobs)
			for i := range repeats {
				h.serve(i == repeats-1)
			}
			for name, values := range h.figures {
				slices.Sort(values)
				b.ReportMetric(values[len(values)/2], name)
				b.Logf("%s %.3f", name, values)
			}
		})
	}
}

const repeats = 3

type pastJobs struct {
	b            *testing.B
	dir, program string
	figures      map[string][]float64
}

func (h *pastJobs) note(name string, v float64) { h.figures[name] = append(h.figures[name], v) }

func (h *pastJobs) timed(name string, do func() error) {
	begun := time.Now()
	must(h.b, do())
	h.note(name+"-s", time.Since(begun).Seconds())
}

// recorder keeps the entries up to the end of the first job.
type recorder struct {
	*control.FSM
	first   string
	entries []*api.Entry
}

func (r *recorder) Apply(l *raft.Log) any {
	if e := new(api.Entry); !r.Job(r.first).GetPhase().Ended() && proto.Unmarshal(l.Data, e) == nil {
		r.entries = append(r.entries, e)
	}
	return r.FSM.Apply(l)
}

// grow repeats the entries and the folder of the first job under other IDs, and takes snapshots.
func (h *pastJobs) grow(first string, jobs int) {
	log := &recorder{FSM: control.New(func(control.Change) {}, func() error { return nil }), first: first}
	node, err := raftnode.Open(raftnode.Config{InitialMembers: []raftnode.Member{{ID: "r1"}}}, raftnode.Environment{
		NodeID: "r1", DataDir: h.dir, FSM: log, Logger: zap.NewNop(), OnWriteFailure: func(err error) { h.b.Error(err) }, ClusterID: log.ClusterUID,
	})
	must(h.b, err)
	defer func() { must(h.b, node.Close()) }()
	ctx, elected := context.WithCancel(h.b.Context())
	defer elected()
	node.WatchLeadership(ctx, func() {}, func(r raftnode.LeadershipState) {
		if r.IsLeader {
			elected()
		}
	})
	var group errgroup.Group
	group.SetLimit(128)
	source := rundir.Job(h.dir, first)
	for i := 1; i < jobs; i++ {
		id := fmt.Sprintf("lenet-relu-%06d", i)
		group.Go(func() error { return h.repeat(node, log.entries, id) })
		if folder := rundir.Job(h.dir, id); i%30_000 == 0 { // file systems limit the links to a file
			must(h.b, os.CopyFS(folder, os.DirFS(source)))
			source = folder
		} else {
			must(h.b, linkFolder(source, folder))
		}
	}
	must(h.b, group.Wait())
	if n := len(slices.DeleteFunc(log.Jobs(), func(r *api.JobRecord) bool { return r.Phase != api.Phase_PHASE_FINISHED })); n != jobs {
		h.b.Fatalf("%d finished jobs, want %d", n, jobs)
	}
	for range repeats {
		must(h.b, node.ConfirmLeadership(h.b.Context(), time.Minute)) // a new index for the snapshot's name
		h.timed("snapshot", node.Snapshot)
	}
	h.note("snapshot-MB", float64(disk.Size(filepath.Join(h.dir, rundir.Snapshots)))/2e6) // two are kept
}

func (h *pastJobs) repeat(node *raftnode.Node, entries []*api.Entry, id string) error {
	for _, e := range entries {
		e = proto.CloneOf(e)
		m := e.ProtoReflect()
		body := m.Mutable(m.WhichOneof(m.Descriptor().Oneofs().ByName("body"))).Message()
		field := body.Descriptor().Fields().ByName("job")
		if field == nil {
			continue
		}
		body.Set(field, protoreflect.ValueOfString(id))
		if s := e.GetJobSubmit(); s != nil {
			s.RequestId = "request-" + id
		}
		command, err := proto.Marshal(e)
		if err == nil {
			err = node.Propose(h.b.Context(), command)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

func linkFolder(from, to string) error {
	return fs.WalkDir(os.DirFS(from), ".", func(name string, e fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case e.IsDir():
			return os.Mkdir(filepath.Join(to, name), 0o700)
		}
		return os.Link(filepath.Join(from, name), filepath.Join(to, name))
	})
}

// serve starts the coordinator, times commands, and kills it.
func (h *pastJobs) serve(last bool) {
	h.b.Setenv(keys.ConfigVariable, h.b.TempDir())
	address := testenv.ReserveAddress(h.b)
	command := func(words ...string) func() error {
		return exec.Command(h.program, append(words, "--addr", address)...).Run
	}
	server := exec.CommandContext(h.b.Context(), h.program, "serve", "--store", h.dir, "--cluster", clustertest.Name, "--listen", address, "--nats-listen", testenv.ReserveAddress(h.b))
	must(h.b, server.Start())
	h.timed("restart", command("job", "status", "lenet-relu-000001", "--timeout", "2m"))
	h.timed("list", command("job", "list", "--limit", "50"))
	h.timed("sorted-list", command("job", "list", "--limit", "50", "--where", "optimizer.lr>0.01", "--sort", "-accuracy"))
	h.timed("submit", command("job", "submit", "../../examples/lenet.yaml"))
	h.timed("usage", command("job", "usage", "--timeout", "2m"))
	status, err := os.ReadFile(fmt.Sprintf("/proc/%d/status", server.Process.Pid))
	must(h.b, err)
	var kibibytes float64
	_, peak, _ := strings.Cut(string(status), "VmHWM:")
	_, err = fmt.Sscan(peak, &kibibytes)
	must(h.b, err)
	h.note("memory-MB", kibibytes*1024/1e6)
	if last {
		h.timed("delete", command("job", "delete", "--where", "phase=finished", "--yes"))
	}
	must(h.b, server.Process.Kill())
	_ = server.Wait() // it reports the signal
}
