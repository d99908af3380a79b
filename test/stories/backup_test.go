package stories

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"google.golang.org/grpc"
	"google.golang.org/grpc/credentials/insecure"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/internal/coordinator"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/ps/raftnode"
	"convoy/test/clustertest"
)

func backUp(c *clustertest.Cluster) ([]byte, error) {
	f, err := os.Create(filepath.Join(c.T.TempDir(), "backup"))
	c.Must(err, "create")
	if err := errors.Join(c.Client.Backup(c.T.Context(), f), f.Close()); err != nil {
		return nil, err
	}
	return os.ReadFile(f.Name())
}

// replace ends all processes, and makes c a cluster of other names at other addresses. start
// starts one of them from a backup, or with nil from nothing.
func replace(c *clustertest.Cluster, ids ...string) (start func(id string, file []byte)) {
	for id := range c.Workers {
		c.KillWorker(id)
	}
	for id := range c.Replicas {
		c.Kill(id)
	}
	c.Members = nil
	listeners := map[string][2]net.Listener{}
	for _, id := range ids {
		l := [2]net.Listener{testenv.ListenReserved(c.T), testenv.ListenReserved(c.T)}
		listeners[id], c.Members = l, append(c.Members, raftnode.Member{ID: id, Address: l[0].Addr().String(), RaftAddress: l[1].Addr().String()})
	}
	next, err := client.Dial(c.Addresses(), client.Options{Timeout: testenv.PatienceLimit})
	c.Must(err, "dial")
	c.Client = next
	c.T.Cleanup(func() { _ = next.Close() }) // the cluster closes only its own
	return func(id string, file []byte) {
		if file != nil {
			_, err := coordinator.RestoreBackup(c.T.Context(), bytes.NewReader(file), filepath.Join(c.Dir, id), true)
			c.Must(err, "restore %s", id)
		}
		c.StartReplica(coordinator.Config{ID: id, Members: c.Members}, listeners[id][0], listeners[id][1])
	}
}

func uid(c *clustertest.Cluster) string {
	s, err := c.SeenBy(c.T.Context(), c.Leader())
	c.Must(err, "status")
	return s.Uid
}

// progressOf returns some lines that a job's log has once it has ended.
func progressOf(c *clustertest.Cluster, job string) (texts []string) {
	c.Must(c.Client.Logs(c.T.Context(), job, false, func(l *api.LogLine) error {
		if strings.HasPrefix(l.Text, "epoch") || strings.HasPrefix(l.Text, "started") {
			texts = append(texts, l.Text)
		}
		return nil
	}), "logs")
	return texts
}

func TestRestoreElsewhere(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	finished := c.WaitDone(c.Submit(clustertest.Job(1, 1), clustertest.Small()))
	paused := c.Submit(clustertest.FaultJob(), clustertest.Small())
	c.WaitStep(paused, 3)
	c.Pause(paused)
	c.WaitPaused(paused)
	model, rows, uids := c.Model(finished.Job), c.Rows(finished.Job), []string{uid(c)}
	c.Must(os.RemoveAll(rundir.Checkpoints(rundir.Job(filepath.Join(c.Dir, c.Leader()), finished.Job))), "lose the leader's copy")
	running := c.Submit(clustertest.FaultJob(), clustertest.Small())
	c.WaitFor(running, func(s *api.JobStatus) bool { return s.CheckpointStep > 0 })
	c.KillWorker("w1") // so that the job cannot end first
	file, err := backUp(c)
	c.Must(err, "back up")
	lines := progressOf(c, finished.Job)

	for _, ids := range [][]string{{"x", "y", "forgotten"}, {"alone"}} {
		start := replace(c, ids...)
		for _, id := range ids {
			if id == "forgotten" {
				start(id, nil)
			} else {
				start(id, file)
			}
		}
		if slices.Contains(uids, uid(c)) {
			t.Errorf("%s: the identity is not new", ids)
		}
		uids = append(uids, uid(c))
		if p, r := c.Status(paused).Phase, c.Status(running).Phase; p != api.Phase_PHASE_PAUSED || r != api.Phase_PHASE_RUNNING {
			t.Errorf("%s: the jobs are %v and %v", ids, p, r)
		}
		sameRows := slices.EqualFunc(c.Rows(finished.Job), rows, func(a, b *api.LedgerRow) bool { return proto.Equal(a, b) })
		if got := progressOf(c, finished.Job); !sameRows || !bytes.Equal(c.Model(finished.Job), model) || len(got) == 0 || !slices.Equal(got, lines) {
			t.Errorf("%s: the finished job has another ledger, model or log: %q", ids, got)
		}
		c.Kill(ids[0])
		c.Restart(ids[0])
		c.AddWorker()
		c.Resume(paused)
		for _, job := range []string{running, paused} {
			done := c.WaitDone(job)
			clustertest.CheckLedger(t, c.Rows(job), done)
			if want := clustertest.Alone(t, clustertest.FaultJob()); done.Digest != want {
				t.Errorf("%s: digest %s, want %s", ids, done.Digest, want)
			}
		}
		c.Eventually("the model on the last coordinator", func(context.Context) bool {
			return len(rundir.ListCheckpoints(rundir.Job(filepath.Join(c.Dir, ids[len(ids)-1]), finished.Job))) > 0
		})
	}
}

func TestDifferentBackupsDoNotMix(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 2})
	earlier, err := backUp(c)
	c.Must(err, "back up")
	c.Submit(clustertest.Job(1, 1), clustertest.Small())
	later, err := backUp(c)
	c.Must(err, "back up")
	start := replace(c, "x", "y", "z")
	start("x", earlier)
	start("y", earlier)
	start("z", later)
	if err := c.WaitStopped("z"); err == nil || !strings.Contains(err.Error(), "restore the same file") {
		t.Errorf("z ends with %v", err)
	}
}

// TestChangesDuringABackup stalls a backup in a large checkpoint. Meanwhile a job runs to its end
// and removes its older checkpoints, and two are deleted: one that is copied, and one that is not.
func TestChangesDuringABackup(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 2, Workers: 1, Steady: true}) // it keeps a connection to the leader
	const wide = "model: {layers: [{type: flatten}, {type: linear, out: 2000}, {type: linear, out: 10}]}\ndata: small\nepochs: 1\nbatch: 32\n"
	copied := c.WaitDone(c.Submit(wide, clustertest.Small())).Job
	other := c.WaitDone(c.Submit(clustertest.Job(1, 1), clustertest.Small())).Job
	job := c.Submit(clustertest.FaultJob(), clustertest.Small())
	c.WaitStep(job, 3)
	c.Pause(job)
	c.WaitPaused(job)

	id := c.Leader()
	leader := c.Members[slices.IndexFunc(c.Members, func(m raftnode.Member) bool { return m.ID == id })]
	conn, err := grpc.NewClient("passthrough:///"+leader.Address, grpc.WithTransportCredentials(insecure.NewCredentials()), grpc.WithStaticStreamWindowSize(64<<10))
	c.Must(err, "dial")
	defer func() { c.Must(conn.Close(), "close") }()
	pieces, err := api.NewOperationsClient(conn).Backup(t.Context(), &api.BackupRequest{})
	c.Must(err, "back up")
	var file []byte
	for i := 0; ; i++ {
		piece, err := pieces.Recv()
		if errors.Is(err, io.EOF) {
			break
		}
		c.Must(err, "piece %d", i)
		if file = append(file, piece.Data...); i == 1 {
			c.Resume(job)
			c.WaitDone(job)
			_, err := api.NewStorageClient(conn).DeleteJobs(t.Context(), &api.DeleteJobsRequest{Jobs: []string{copied, other}})
			c.Must(err, "delete")
		}
	}
	dir := t.TempDir()
	got, err := coordinator.RestoreBackup(t.Context(), bytes.NewReader(file), dir, true)
	c.Must(err, "restore")
	folder, err := rundir.OnlyJob(dir)
	if jobs := got.FSMState.Jobs; err != nil || filepath.Base(folder) != job || len(jobs) != 1 || jobs[0].Phase != api.Phase_PHASE_FINISHED {
		t.Errorf("%d jobs, folder %s, %v: want only %s, finished", len(jobs), folder, err, job)
	}
}

func TestLostCheckpointFailsTheBackup(t *testing.T) {
	skip.Under(t, skip.Race, "goroutines meet there as in TestChangesDuringABackup")
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Workers: 1})
	done := c.WaitDone(c.Submit(clustertest.Job(1, 1), clustertest.Small()))
	c.Must(os.Truncate(rundir.CheckpointAt(rundir.Job(filepath.Join(c.Dir, "r1"), done.Job), int(done.CheckpointStep)), 100), "damage")
	if _, err := backUp(c); err == nil || !strings.Contains(err.Error(), "a checkpoint of job "+done.Job) {
		t.Errorf("error %v", err)
	}
}

// A backup's jobs have aged, so its policy would delete them as soon as the restored cluster runs.
func TestRestoreSuspendsRetention(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1})
	for seed := range 2 {
		c.WaitDone(c.Submit(clustertest.Job(1, seed+1), clustertest.Small()))
	}
	retain := func(policy *api.Retention) *api.RetainResponse {
		answer, err := c.Client.Retain(t.Context(), &api.RetainRequest{Policy: policy})
		c.Must(err, "retention")
		return answer
	}
	policy := &api.Retention{MaxJobs: 1}
	retain(policy)
	for _, id := range []string{"first", "second"} { // the second backup has the policy as a suspended one
		file, err := backUp(c)
		c.Must(err, "back up")
		replace(c, id)(id, file)
		c.Leader()
		if got := retain(nil); proto.Size(got.Policy) > 0 || len(got.Due.Jobs) > 0 || !proto.Equal(got.Suspended, policy) {
			t.Errorf("after the %s restore: %v", id, got)
		}
	}
	if got := retain(policy); len(got.Due.Jobs) != 1 || got.Suspended != nil {
		t.Errorf("after the confirmation: %v", got)
	}
}
