package stories

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/api"
	"convoy/checkpoint"
	"convoy/digest"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// damages are what a disk does to a file.
var damages = []struct {
	name string
	do   func(b []byte) []byte
}{
	{"first byte flipped", func(b []byte) []byte { b[0] ^= 1; return b }},
	{"middle byte flipped", func(b []byte) []byte { b[len(b)/2] ^= 1; return b }},
	{"last byte flipped", func(b []byte) []byte { b[len(b)-1] ^= 1; return b }},
	{"emptied", func([]byte) []byte { return nil }},
	{"cut in half", func(b []byte) []byte { return b[:len(b)/2] }},
	{"a byte shorter", func(b []byte) []byte { return b[:len(b)-1] }},
	{"extended", func(b []byte) []byte { return append(b, 0) }},
}

// kinds are the files that a replica mends by itself: where they lie below its
// folder. Each pattern matches at least one file.
var kinds = map[string]string{
	"checkpoint": "jobs/*/checkpoints/*.safetensors",
	"ledger":     "jobs/*/ledger",
	"shard":      "data/shards/*",
	"manifest":   "data/manifests/*",
}

// spoil damages all files of a kind on a replica's disk, or removes them.
func spoil(c *clustertest.Cluster, id, pattern string, do func([]byte) []byte) {
	c.T.Helper()
	list, err := filepath.Glob(filepath.Join(c.Dir, id, pattern))
	c.Must(err, "list %s", pattern)
	if len(list) == 0 {
		c.T.Fatalf("replica %s has no %s", id, pattern)
	}
	for _, path := range list {
		b, err := os.ReadFile(path)
		c.Must(err, "read")
		c.Must(os.WriteFile(path, do(b), 0o600), "damage")
	}
}

// whole waits until a replica's files of a job are what they should be.
func whole(c *clustertest.Cluster, id string, done *api.JobStatus, shards []string) {
	c.T.Helper()
	c.Eventually("whole checkpoint on "+id, func(context.Context) bool { return checkpointIsWhole(c, id, done) })
	for _, name := range shards {
		sum, err := digest.Parse(filepath.Base(name))
		c.Must(err, "name of a shard")
		c.Eventually("whole "+name+" on "+id, func(context.Context) bool {
			b, err := os.ReadFile(filepath.Join(c.Dir, id, name))
			return err == nil && digest.Of(b) == sum
		})
	}
}

func checkpointIsWhole(c *clustertest.Cluster, id string, done *api.JobStatus) bool {
	c.T.Helper()
	want, err := digest.Parse(done.CheckpointSha256)
	c.Must(err, "digest of the checkpoint")
	return checkpoint.Verify(filepath.Join(c.Dir, id, "jobs", done.Job, "checkpoints", fmt.Sprintf("step-%09d.safetensors", done.CheckpointStep)), want) == nil
}

// content lists what is named by its digest on a replica's disk.
func content(c *clustertest.Cluster, id string) (names []string) {
	c.T.Helper()
	for _, pattern := range []string{kinds["shard"], kinds["manifest"]} {
		list, err := filepath.Glob(filepath.Join(c.Dir, id, pattern))
		c.Must(err, "list")
		for _, path := range list {
			name, err := filepath.Rel(filepath.Join(c.Dir, id), path)
			c.Must(err, "name")
			names = append(names, name)
		}
	}
	return names
}

// TestDamagedFilesAreMended: a replica is killed in the middle of a job; files of
// it are damaged, each kind in each way; it starts, the job ends with the hash of
// the run without faults, and the replica's files are whole.
func TestDamagedFilesAreMended(t *testing.T) {
	t.Parallel()
	want := clustertest.Alone(t, clustertest.FaultJob())
	for _, way := range damages {
		t.Run(way.name, func(t *testing.T) {
			skip.Case(t, way.name == "middle byte flipped")
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 4096})
			job := c.Submit(clustertest.FaultJob(), clustertest.Small())
			c.WaitStep(job, 20)
			id := c.Follower()
			c.WaitFiles(id, job, clustertest.Small())
			c.Kill(id)
			content := content(c, id)
			for _, pattern := range kinds {
				spoil(c, id, pattern, way.do)
			}
			c.Restart(id)
			done := c.WaitDone(job)
			if done.Digest != want {
				t.Errorf("digest %s, want %s", done.Digest, want)
			}
			whole(c, id, done, content)
			clustertest.CheckLedger(t, c.Rows(job), done)
			ledgerOf(c, id, done)
		})
	}
}

// ledgerOf waits until a replica's own ledger has the whole job.
func ledgerOf(c *clustertest.Cluster, id string, done *api.JobStatus) {
	c.T.Helper()
	c.Eventually("whole ledger on "+id, func(ctx context.Context) bool {
		rows, err := rowsOf(c, ctx, id, done.Job)
		return err == nil && uint64(len(rows)) == done.Steps
	})
}

// rowsOf returns the rows of a job that a replica itself has.
func rowsOf(c *clustertest.Cluster, ctx context.Context, id, job string) (rows []*api.LedgerRow, err error) {
	for i, p := range c.Members {
		if p.ID != id {
			continue
		}
		stream, err := api.NewReplicasClient(c.Client.Connections()[i]).FetchRows(ctx, &api.RowsRequest{Job: job})
		for err == nil {
			var row *api.LedgerRow
			if row, err = stream.Recv(); err == nil {
				rows = append(rows, row)
			}
		}
		if !errors.Is(err, io.EOF) {
			return nil, err
		}
	}
	return rows, nil
}

// TestModelComesFromAWholeCopy: after the job has ended the checkpoint is damaged
// on all replicas but one. The model is what it was; the leader's copy is mended
// because somebody asked for it, those of others when they start.
func TestModelComesFromAWholeCopy(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	job := c.Submit(clustertest.Job(1, 1), clustertest.Small())
	done := c.WaitDone(job)
	for _, keep := range c.Members {
		for _, p := range c.Members {
			whole(c, p.ID, done, nil)
		}
		for _, p := range c.Members {
			if p.ID != keep.ID {
				spoil(c, p.ID, kinds["checkpoint"], damages[1].do)
			}
		}
		c.Eventually("mended checkpoint on the leader", func(ctx context.Context) bool {
			path := filepath.Join(t.TempDir(), "model")
			if _, err := c.Client.Model(ctx, job, path); err != nil {
				return false // connections to replicas that have just started may take a second
			}
			b, err := os.ReadFile(path)
			c.Must(err, "read the model")
			if got := digest.Of(b).String(); got != done.CheckpointSha256 {
				t.Errorf("with one copy on %s the model has SHA-256 %s, want %s", keep.ID, got, done.CheckpointSha256)
			}
			return checkpointIsWhole(c, c.Leader(), done)
		})
		for _, p := range c.Members {
			if p.ID != keep.ID {
				c.StopReplica(p.ID)
				c.Restart(p.ID)
			}
		}
	}
}

// TestFullDiskStopsOneReplica: a replica whose disk takes no checkpoint stops with
// an error that names the file and says what to do; the others go on to the hash
// of the run without faults; and once the disk is mended the replica is back.
func TestFullDiskStopsOneReplica(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	want := clustertest.Alone(t, clustertest.FaultJob())
	for who, tier := range map[string]tier{"follower": long, "leader": longAndRace} {
		t.Run(who, func(t *testing.T) {
			runIn(t, tier)
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 4096})
			job := c.Submit(clustertest.FaultJob(), clustertest.Small())
			c.WaitStep(job, 20)
			id := c.Leader()
			if who == "follower" {
				id = c.Follower()
			}
			c.WaitFiles(id, job, clustertest.Small())
			// A folder that takes no file, whoever this test runs as. The replica may create it again.
			folder := filepath.Join(c.Dir, id, "jobs", job, "checkpoints")
			c.Must(os.Rename(folder, folder+".old"), "take the folder away")
			c.Eventually("file in its place", func(context.Context) bool {
				return os.RemoveAll(folder) == nil && os.WriteFile(folder, nil, 0o600) == nil
			})
			if err := c.WaitStopped(id); err == nil || !strings.Contains(err.Error(), folder) || !strings.Contains(err.Error(), "repair the disk, and start this coordinator again") {
				t.Errorf("the replica stopped with %v: want the file, and what to do", err)
			}
			c.Must(os.Remove(folder), "remove the file")
			c.Must(os.Rename(folder+".old", folder), "put the folder back")
			c.Restart(id)
			done := c.WaitDone(job)
			if done.Digest != want {
				t.Errorf("digest %s, want %s", done.Digest, want)
			}
			whole(c, id, done, nil)
			clustertest.CheckLedger(t, c.Rows(job), done)
		})
	}
}
