package stories

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/formats/rundir"
	"convoy/internal/test/skip"
	jobs "convoy/job"
	"convoy/test/clustertest"
	"convoy/weights"
)

// TestAJobStartsFromWeights: a cluster takes only jobs whose weights came with them, and gets
// the same model after it has lost its leader.
func TestAJobStartsFromWeights(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const settings = "data: {name: small, dir: .}\nbatch: 4\n"
	one, set := clustertest.Start(t, clustertest.Config{Workers: 1}), clustertest.Small()
	path := filepath.Join(t.TempDir(), "model.safetensors")
	first := one.WaitDone(one.Submit(settings+"model: lenet-relu\nepochs: 1\n", set))
	one.Must(os.WriteFile(path, one.Model(first.Job), 0o600), "write the model")

	file := settings + fmt.Sprintf("model: {name: lenet-relu, weights: %q}\nepochs: 4\n", path)
	refusesFile(one, file, "came without the values of model.weights")
	parsed, err := jobs.Parse([]byte(file), "job.yaml")
	one.Must(err, "read the job")
	loaded, err := weights.Load(parsed, set, nil)
	one.Must(err, "load the weights")
	file = string(loaded.File.YAML())
	refusesFile(one, file, "is not in the cluster")
	one.Must(one.Client.PutBlob(t.Context(), loaded.Initial), "upload the weights")
	loaded.File.Weights.From = "other.pt"
	refusesFile(one, string(loaded.File.YAML()), "belongs to other weights")
	want := one.WaitDone(one.Submit(file, set)).Digest

	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	c.Must(c.Client.PutBlob(t.Context(), loaded.Initial), "upload the weights")
	id := c.Submit(file, set)
	c.WaitStep(id, 3)
	c.Kill(c.Leader())
	if got := c.WaitDone(id).Digest; got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// TestALateFollowerFetchesWeights: the job's log reports a failure only if no coordinator has them.
func TestALateFollowerFetchesWeights(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	const settings = "data: {name: small, dir: .}\nbatch: 8\n"
	one, set := clustertest.Start(t, clustertest.Config{Workers: 1}), clustertest.Small()
	path := filepath.Join(t.TempDir(), "model.safetensors")
	one.Must(os.WriteFile(path, one.Model(one.WaitDone(one.Submit(settings+"model: lenet-relu\nepochs: 1\n", set)).Job), 0o600), "write the model")
	// The job writes no checkpoint, because the follower would start from that and not need the weights.
	const long = "epochs: 1000\ncheckpoint: {every: 100000}\n"
	parsed, err := jobs.Parse(fmt.Appendf(nil, settings+long+"model: {name: lenet-relu, weights: %q}\n", path), "job.yaml")
	one.Must(err, "read the job")
	loaded, err := weights.Load(parsed, set, nil)
	one.Must(err, "load the weights")
	for name, lost := range map[string]bool{"stored": false, "lost": true} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 1, Steady: true})
			late := c.Follower()
			c.Kill(late)
			c.Must(c.Client.PutBlob(t.Context(), loaded.Initial), "upload the weights")
			id := c.Submit(string(loaded.File.YAML()), set)
			c.WaitStep(id, 3)
			for other := range c.Replicas {
				if lost {
					c.Must(os.RemoveAll(filepath.Join(c.Dir, other, rundir.Data, "shards")), "lose the shards")
				}
			}
			c.Restart(late)
			reported := func(ctx context.Context) bool {
				return slices.ContainsFunc(logOf(ctx, c, id), func(l *api.LogLine) bool { return strings.Contains(l.Text, late+" cannot take part") })
			}
			if lost {
				c.Eventually("the failure in the log", reported)
			} else if c.WaitLevel(late, id); reported(t.Context()) {
				t.Error(logOf(t.Context(), c, id))
			}
		})
	}
}
