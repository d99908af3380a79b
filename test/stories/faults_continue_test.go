package stories

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"convoy/checkpoint"
	"convoy/client"
	"convoy/data"
	"convoy/internal/cluster/state"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
	jobs "convoy/job"
	"convoy/models"
	"convoy/test/clustertest"
)

// startOf is the state that a job ended with, for a job that goes on from there.
func startOf(c *clustertest.Cluster, id string, epochs int) (jobs.Start, *data.Blob) {
	c.T.Helper()
	path := filepath.Join(c.T.TempDir(), "model.safetensors")
	c.Must(os.WriteFile(path, c.Model(id), 0o600), "write the model")
	about, err := checkpoint.About(path)
	c.Must(err, "read the model's recipe")
	s, err := models.ZerosFor(about.Recipe)
	c.Must(err, "build the network")
	_, err = checkpoint.Load(path, s)
	c.Must(err, "read the model")
	blob, err := state.ToBlob(s)
	c.Must(err, "cut the state")
	return jobs.Start{Epochs: epochs, State: about.Digest.String(), Manifest: blob.Manifest().Digest().String()}, blob
}

// TestAJobGoesOnFromAnothersState continues a job of 2 epochs up to the 9th on a
// cluster that loses its leader, gets a new replica, and loses all memory, before the
// first checkpoint: the state is that of 9 epochs at once.
func TestAJobGoesOnFromAnothersState(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const settings = `model: lenet-relu
data: {name: small, dir: .}
batch: 4
input: {normalize: auto}
optimizer: {lr: 0.05, momentum: 0.9, clip_norm: 0}
augment: {shift: 1}
`
	const constant = "schedule: constant\n" // another schedule depends on the number of epochs
	want := clustertest.Alone(t, settings+constant+"epochs: 9\n")
	short := clustertest.Start(t, clustertest.Config{Workers: 1})
	start, blob := startOf(short, short.WaitDone(short.Submit(settings+constant+"epochs: 2\n", clustertest.Small())).Job, 2)

	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 4096})
	ctx, _ := testenv.PatientContext(t)
	c.Must(c.Client.PutBlob(ctx, blob), "upload the state")
	file := settings + fmt.Sprintf("epochs: 9\nschedule: {type: constant, start: {epochs: 2, state: %q, manifest: %q}}\n", start.State, start.Manifest)
	id := c.Submit(file+"checkpoint: {every: 1000}\n", clustertest.Small())
	c.WaitStep(id, 3)
	c.Kill(c.Leader())
	c.WaitStep(id, 6)
	joined := c.AddReplica()
	c.WaitVoter(joined)
	for _, r := range []string{"r1", "r2", "r3", joined} {
		if c.Replicas[r] != nil {
			c.Kill(r)
		}
	}
	for _, r := range []string{"r1", "r2", "r3", joined} {
		c.Restart(r)
	}
	done := c.WaitDone(id)
	if done.Digest != want || done.Epoch != 9 || done.Epochs != 9 {
		t.Errorf("epoch %d of %d, digest %s, want %s", done.Epoch, done.Epochs, done.Digest, want)
	}
	rows := c.Rows(id)
	clustertest.CheckLedger(t, rows, done)
	if rows[0].Epoch != 3 || fmt.Sprintf("%x", rows[0].StateDigest) != start.State {
		t.Errorf("the first row is of epoch %d and state %x", rows[0].Epoch, rows[0].StateDigest)
	}
}

// TestAStartThatIsNoStart: a job that names a state which the cluster does not have,
// or one of another network, is refused before anything is written.
func TestAStartThatIsNoStart(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Workers: 1})
	start, blob := startOf(c, c.WaitDone(c.Submit("model: lenet-relu\ndata: {name: small, dir: .}\nepochs: 1\n", clustertest.Small())).Job, 1)
	file := func(model string, s jobs.Start) string {
		return fmt.Sprintf("model: %s\ndata: {name: small, dir: .}\nschedule: {start: {epochs: 1, state: %q, manifest: %q}}\n", model, s.State, s.Manifest)
	}
	refusesFile(c, file("lenet-relu", start), "is not in the cluster")
	c.Must(c.Client.PutBlob(t.Context(), blob), "upload the state")
	refusesFile(c, file("{layers: [{type: flatten}, {type: linear, out: 10}]}", start), "name a run of the same network")
	other := start
	other.State = start.Manifest
	refusesFile(c, file("lenet-relu", other), "has the digest "+start.State)
	c.WaitDone(c.Submit(file("lenet-relu", start), clustertest.Small()))
}

// refusesFile submits a job on Small that must not be taken.
func refusesFile(c *clustertest.Cluster, file, want string) {
	c.T.Helper()
	_, err := c.Client.Submit(c.T.Context(), client.Submission{RequestID: "clustertest-refused", File: []byte(file), Data: clustertest.Small()})
	if err == nil || !strings.Contains(err.Error(), want) {
		c.T.Errorf("%v, want something about %q, for\n%s", err, want, file)
	}
}
