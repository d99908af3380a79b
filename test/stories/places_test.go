package stories

import (
	"bytes"
	"context"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/formats/rundir"
	"convoy/internal/system/disk"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	"convoy/test/clustertest"
	"convoy/worker"
)

// packedAt imports photos of 12 kB into dir, where they lie in packs.
func packedAt(t *testing.T, dir string) *data.Set {
	if _, err := data.ImportFiles(t.Context(), "noise", datafiles.Write(t, datafiles.NoisyPhotos(200)), dir, data.Options{}); err != nil {
		t.Fatal(err)
	}
	set, err := data.OpenFolder(dir)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

// shardsAt stores square images in dir, in shards of 100 kB.
func shardsAt(t *testing.T, dir string, side int) *data.Set {
	set, err := core.ImportInShards(data.Manifest{Name: "noise", Classes: 2, Channels: 3, Height: side, Width: side}, noise{0, noiseTrain}, noise{1 << 20, noiseTest}, 100_000)
	if err != nil {
		t.Fatal(err)
	}
	store, err := core.OpenStore(dir)
	if err == nil {
		err = store.PutSet(set)
	}
	if err != nil {
		t.Fatal(err)
	}
	set.Place = dir
	return set
}

// layouts has the ways in which a set lies at a place, and so in which a worker reads it.
var layouts = map[string]func(t *testing.T, dir string) *data.Set{
	"packs":  packedAt,
	"shards": func(t *testing.T, dir string) *data.Set { return shardsAt(t, dir, 64) },
	"tiny":   func(t *testing.T, dir string) *data.Set { return shardsAt(t, dir, 24) },
}

func storedBy(c *clustertest.Cluster, id string) int64 {
	return disk.Size(filepath.Join(c.Dir, id, rundir.Data))
}

func wantDigest(t *testing.T, done *api.JobStatus, file string, set *data.Set) {
	t.Helper()
	if want := plainDigest(t, file, set); done.Digest != want {
		t.Errorf("digest %s, want %s", done.Digest, want)
	}
}

func waitReason(c *clustertest.Cluster, job string, parts ...string) {
	c.T.Helper()
	c.WaitFor(job, func(s *api.JobStatus) bool {
		return !slices.ContainsFunc(parts, func(part string) bool { return !strings.Contains(s.Reason, part) })
	})
}

func workerProblem(ctx context.Context, c *clustertest.Cluster, id string) string {
	s, _ := c.Client.Cluster(ctx) // the caller asks again
	for _, w := range s.GetWorkers() {
		if w.Id == id {
			return w.Problem
		}
	}
	return ""
}

// TestSetStaysAtItsPlace: workers read the images themselves, and a coordinator keeps under 1 %.
func TestSetStaysAtItsPlace(t *testing.T) {
	t.Parallel()
	for name, at := range layouts {
		t.Run(name, func(t *testing.T) {
			skip.Case(t, name != "shards", skip.Race)
			t.Parallel()
			root, file := t.TempDir(), streamedJob+"sampling: balanced\n"
			c, set := clustertest.Start(t, clustertest.Config{Places: []string{root}}), at(t, filepath.Join(root, "set"))
			var relayed atomic.Int64
			p := &tap{after: func(reply any) {
				switch r := reply.(type) {
				case *api.FetchExamplesResponse:
					relayed.Add(int64(len(r.Images)))
				case *api.FetchShardResponse:
					relayed.Add(1)
				}
			}}
			p.addWorkers(c, 2)
			wantDigest(t, c.WaitDone(c.Submit(file, set)), file, set)
			if stored := storedBy(c, "r1"); relayed.Load() > 0 || 100*stored >= set.Manifest.Bytes() {
				t.Errorf("the coordinator has relayed %d images or shards, and stores %d of %d bytes", relayed.Load(), stored, set.Manifest.Bytes())
			}
			last := set.Manifest.Shards[len(set.Manifest.Shards)-1]
			if b, err := c.Client.Shard(t.Context(), last.Digest()); err != nil || len(b) != last.Bytes {
				t.Errorf("a client gets %d bytes of a shard: %v", len(b), err)
			}
		})
	}
}

// damage changes a byte in each 4 kB of the images in dir, and returns a function that undoes it.
func damage(t *testing.T, dir string) (undo func()) {
	flip := func() {
		for _, kind := range []string{"shards", "packs"} {
			paths, _ := filepath.Glob(filepath.Join(dir, kind, "*")) // the pattern is right
			for _, path := range paths {
				b, err := os.ReadFile(path)
				for i := 100; i < len(b); i += 4 << 10 {
					b[i] ^= 1
				}
				if err != nil || os.WriteFile(path, b, 0o600) != nil {
					t.Fatalf("damage %s: %v", path, err)
				}
			}
		}
	}
	flip()
	return flip
}

// TestChangedAndMovedSet: a job waits and says why, whether or not the shards were indexed before.
func TestChangedAndMovedSet(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	for name, at := range layouts {
		t.Run(name, func(t *testing.T) {
			if name != "packs" {
				skip.Under(t, skip.Race, "one layout shows how a job waits")
			}
			t.Parallel()
			root := t.TempDir()
			dir, moved := filepath.Join(root, "set"), filepath.Join(root, "moved")
			c, set := clustertest.Start(t, clustertest.Config{Places: []string{root}, DataMemory: 300_000}), at(t, dir)
			job := c.Submit(streamedJob, set)
			undo := damage(t, dir)
			c.AddWorkerWith(func(cfg *worker.Config) { cfg.CacheDir = "" })
			waitReason(c, job, dir, "has changed since the import")
			undo()
			wantDigest(t, c.WaitDone(job), streamedJob, set)

			c.StopWorker("w1")
			job = c.Submit(streamedJob, set)
			damage(t, dir)
			c.AddWorkerWith(func(cfg *worker.Config) { cfg.CacheDir, cfg.MaxDatasetMemoryBytes = "", 0 })
			waitReason(c, job, dir, "has changed since the import")
			undo()
			c.WaitDone(job)

			c.StopWorker("w2")
			job = c.Submit(streamedJob, set)
			c.Must(os.Rename(dir, moved), "move the set")
			c.AddWorker()
			waitReason(c, job, dir, "is missing")
			c.Must(c.Client.Place(t.Context(), set.Manifest, moved), "give the new place")
			wantDigest(t, c.WaitDone(job), streamedJob, set)
		})
	}
}

// TestWorkerWithoutThePlace: it says why, reads nothing there, and computes its share.
func TestWorkerWithoutThePlace(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	c, set := clustertest.Start(t, clustertest.Config{Places: []string{root}, Workers: 1}), packedAt(t, filepath.Join(root, "set"))
	id := c.AddWorkerWith(func(cfg *worker.Config) { cfg.AllowedDatasetLocations = []string{root + "-other"} })
	done := c.WaitDone(c.Submit(clustertest.OnWorkers(2, streamedJob), set))
	wantDigest(t, done, streamedJob, set)
	c.Eventually("the worker says why", func(ctx context.Context) bool {
		return strings.Contains(workerProblem(ctx, c, id), set.Place+" is outside the places that the operator has allowed")
	})
}

// TestSetOutsideThePlacesIsUploaded, also if it was read in place before.
func TestSetOutsideThePlacesIsUploaded(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	root := t.TempDir()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Places: []string{filepath.Join(root, "data")}})
	job := c.Submit(streamedJob, shardsAt(t, filepath.Join(root, "data", "set"), 24))
	c.Must(os.RemoveAll(filepath.Join(root, "data")), "lose the place")

	var notes []string
	cl, err := client.Dial(c.Addresses(), client.Options{Timeout: testenv.PatienceLimit, Note: func(text string) { notes = append(notes, text) }})
	c.Must(err, "dial")
	defer func() { c.Must(cl.Close(), "close") }()
	set := shardsAt(t, filepath.Join(root, "data-private"), 24)
	_, err = cl.Submit(t.Context(), client.Submission{RequestID: "outside-the-places", File: []byte(streamedJob), Data: set})
	c.Must(err, "submit")
	if len(notes) != 1 || !strings.Contains(notes[0], "is uploaded") || !strings.Contains(notes[0], "--data-place") {
		t.Errorf("notes %q", notes)
	}
	usage, err := c.Client.Usage(t.Context(), &api.UsageRequest{Sets: true})
	if c.Must(err, "list"); usage.Sets[0].Place != "" || usage.Bytes != set.Manifest.Bytes() {
		t.Errorf("the cluster has %v", usage.Sets)
	}
	c.AddWorker()
	wantDigest(t, c.WaitDone(job), streamedJob, set)
}

// TestImportedSetRepairsItsUpload: a stored set is not taken for one that needs no upload.
func TestImportedSetRepairsItsUpload(t *testing.T) {
	t.Parallel()
	c, set := clustertest.Start(t, clustertest.Config{}), shardsAt(t, t.TempDir(), 24)
	c.Submit(streamedJob, set)
	first := set.Manifest.Shards[0]
	c.Must(os.Remove(filepath.Join(c.Dir, "r1", rundir.Data, "shards", first.SHA256)), "lose a shard")
	c.Submit(streamedJob, set)
	_, err := c.Client.Shard(t.Context(), first.Digest())
	c.Must(err, "fetch the shard")
}

// TestPlacedSetOutlivesCoordinators: a newcomer, a new leader and a restored backup read it too.
func TestPlacedSetOutlivesCoordinators(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	root := t.TempDir()
	c, set := clustertest.Start(t, clustertest.Config{Replicas: 3, Places: []string{root}}), packedAt(t, filepath.Join(root, "set"))
	frozen := c.Submit(frozenJob, set)
	newcomer := c.AddReplica()
	c.WaitVoter(newcomer)
	c.TransferLeader(newcomer)
	c.AddWorker()
	c.AddWorker()
	wantDigest(t, c.WaitDone(frozen), frozenJob, set)
	c.StopWorker("w1")
	c.StopWorker("w2")
	job := c.Submit(streamedJob, set)
	file, err := backUp(c)
	if c.Must(err, "back up"); int64(len(file)) > set.Manifest.Bytes()/10 {
		t.Errorf("the backup has %d bytes", len(file))
	}

	replace(c, "alone")("alone", file)
	c.Leader()
	c.AddWorker()
	wantDigest(t, c.WaitDone(job), streamedJob, set)
	plan, err := c.Client.PlanDataDeletion(t.Context(), []string{"noise"})
	c.Must(err, "plan the deletion")
	c.Must(c.Client.Delete(t.Context(), plan), "delete the set")
	c.Eventually("nothing of it is left", func(context.Context) bool { return storedBy(c, "alone") == 0 })
	if _, err := data.Verify(t.Context(), set.Place, nil, func(_ int, _ data.Shard, err error) { t.Error(err) }); err != nil {
		t.Error(err)
	}
}

// TestCoordinatorsStoreAsPlace: the other coordinators need no copy of it.
func TestCoordinatorsStoreAsPlace(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Places: []string{os.TempDir()}})
	set := shardsAt(t, filepath.Join(c.Dir, "r1", rundir.Data), 64)
	job := c.Submit(streamedJob, set)
	c.Kill("r1")
	wantDigest(t, c.WaitDone(job), streamedJob, set)
	if stored := max(storedBy(c, "r2"), storedBy(c, "r3")); 100*stored >= set.Manifest.Bytes() {
		t.Errorf("another coordinator stores %d of %d bytes", stored, set.Manifest.Bytes())
	}
}

// TestFaultsOfS3: each fault begins during training and has its message, and the job goes on after it.
func TestFaultsOfS3(t *testing.T) {
	skip.Long(t)
	server, set := s3test.Start(t), packedAt(t, filepath.Join(t.TempDir(), "set"))
	set.Place = server.PutFolder("data/set", set.Place)
	c := clustertest.Start(t, clustertest.Config{Places: []string{"s3://" + s3test.Bucket + "/data"}, DataMemory: 300_000})
	file := strings.Replace(streamedJob, "epochs: 1", "epochs: 12", 1)
	job := c.Submit(file, set)

	// Until the end, each answer needs a permit, so the job cannot finish early.
	var permits atomic.Int64
	var refusal atomic.Pointer[func(http.ResponseWriter, *http.Request)]
	server.Meddle(func(w http.ResponseWriter, r *http.Request) bool {
		refuses := permits.Add(-1) < 0
		if refuses {
			(*refusal.Load())(w, r)
		}
		return refuses
	})
	after := func(status int, code string) {
		refusal.Store(new(func(w http.ResponseWriter, r *http.Request) { s3test.Refuse(w, r, status, code) }))
		permits.Store(300)
	}
	after(http.StatusNotFound, "NoSuchBucket")
	c.AddWorkerWith(func(cfg *worker.Config) { cfg.CacheDir = "" })
	waitReason(c, job, `has no bucket "sets"`)
	first := c.Status(job).Step
	after(http.StatusForbidden, "InvalidAccessKeyId")
	waitReason(c, job, "rejects the credentials", "AWS_ACCESS_KEY_ID")
	server.Stop()
	waitReason(c, job, "does not answer")
	if now := c.Status(job).Step; first == 0 || now <= first {
		t.Errorf("the faults came at steps %d and %d", first, now)
	}
	c.Pause(job)
	c.WaitPaused(job)
	c.Resume(job)
	server.Meddle(nil)
	server.Restart()
	wantDigest(t, c.WaitDone(job), file, set)

	backup, err := backUp(c)
	if c.Must(err, "back up"); bytes.Contains(backup, []byte(s3test.AccessKey)) || bytes.Contains(backup, []byte(s3test.SecretKey)) {
		t.Error("the backup has credentials")
	}
}
