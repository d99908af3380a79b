package stories

import (
	"bytes"
	"fmt"
	"strings"
	"testing"

	"convoy/api"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// outcome is what must be the same wherever a job runs.
type outcome struct {
	digest string
	model  []byte
}

func TestOneJobOneHash(t *testing.T) {
	t.Parallel()
	run := func(t *testing.T, cfg clustertest.Config) outcome {
		cfg.ChunkFloats = 4096
		c := clustertest.Start(t, cfg)
		job := c.Submit(clustertest.Job(2, 1), clustertest.Small())
		return outcome{c.WaitDone(job).Digest, c.Model(job)}
	}
	want := run(t, clustertest.Config{Replicas: 1, Workers: 1, Threads: 1})
	for _, cfg := range []clustertest.Config{
		{Replicas: 1, Workers: 1, Threads: 2},
		{Replicas: 1, Workers: 3, Threads: 1, Keys: true},
		{Replicas: 1, Workers: 5, Threads: 2},
		{Replicas: 3, Workers: 1, Threads: 2},
		{Replicas: 3, Workers: 2, Threads: 1, Keys: true},
		{Replicas: 3, Workers: 5, Threads: 2},
	} {
		t.Run(fmt.Sprintf("%d replicas %d workers %d threads", cfg.Replicas, cfg.Workers, cfg.Threads), func(t *testing.T) {
			skip.Case(t, cfg.Keys)
			t.Parallel()
			if got := run(t, cfg); got.digest != want.digest || !bytes.Equal(got.model, want.model) {
				t.Errorf("digest %s, want %s; models equal: %v", got.digest, want.digest, bytes.Equal(got.model, want.model))
			}
		})
	}
}

// TestOneHashOfChangedImages: examples are changed at random, resized and
// normalised by whoever computes them, to the same bits.
func TestOneHashOfChangedImages(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	plain := clustertest.Job(2, 1)
	augmented := plain + "input: {resize: 30x26, pad: 1, normalize: dataset}\naugment: {flip: true, crop: 3, brightness: 0.3, contrast: 0.3}\n"
	want := clustertest.HashOf(t, clustertest.Config{Workers: 1, Threads: 2}, augmented)
	for _, cfg := range []clustertest.Config{{Workers: 1, Threads: 1}, {Replicas: 3, Workers: 3, Threads: 1}} {
		if got := clustertest.HashOf(t, cfg, augmented); got != want {
			t.Errorf("%+v: digest %s, want %s", cfg, got, want)
		}
	}
	if clustertest.Alone(t, plain) == want {
		t.Error("the changes change nothing")
	}
}

func TestAnotherSeedGivesAnotherHash(t *testing.T) {
	skip.Under(t, skip.Race, "it is about bits")
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Workers: 1})
	one, two := c.Submit(clustertest.Job(1, 1), clustertest.Small()), c.Submit(clustertest.Job(1, 2), clustertest.Small())
	if a, b := c.WaitDone(one).Digest, c.WaitDone(two).Digest; a == b {
		t.Errorf("seeds 1 and 2 both give %s", a)
	}
}

// TestManyChunks sends every gradient and partial in more chunks than a window
// holds, so that credits have to flow.
func TestManyChunks(t *testing.T) {
	skip.Long(t, skip.Race)
	t.Parallel()
	want := clustertest.Alone(t, clustertest.Job(1, 1))
	if got := clustertest.HashOf(t, clustertest.Config{Replicas: 3, Workers: 2, ChunkFloats: 512}, clustertest.Job(1, 1)); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// TestCancelLetsTheNextJobRun cancels a running job: it ends where it is, and
// the one that waited behind it runs to its end.
func TestCancelLetsTheNextJobRun(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 2})
	long, next := c.Submit(clustertest.Job(1000, 1), clustertest.Small()), c.Submit(clustertest.Job(1, 1), clustertest.Small())
	c.WaitStep(long, 5)
	c.Cancel(long)
	if s := c.WaitEnd(long); s.Phase != api.Phase_PHASE_CANCELLED || s.Step >= s.Steps {
		t.Errorf("the job ended as %v at step %d of %d, want cancelled", s.Phase, s.Step, s.Steps)
	}
	if got, want := c.WaitDone(next).Digest, clustertest.Alone(t, clustertest.Job(1, 1)); got != want {
		t.Errorf("digest %s, want %s", got, want)
	}
}

// TestDivergenceEndsTheJob trains with a rate at which the loss overflows: the
// job fails at that step, and says what to do.
func TestDivergenceEndsTheJob(t *testing.T) {
	skip.Under(t, skip.Race, "it is about bits")
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Workers: 1})
	s := c.WaitEnd(c.Submit("model: lenet-relu\ndata: {name: small, dir: .}\nepochs: 2\nbatch: 8\noptimizer: {lr: 1e30}\n", clustertest.Small()))
	if s.Phase != api.Phase_PHASE_FAILED || !strings.Contains(s.Reason, "diverged at step") {
		t.Errorf("the job ended as %v: %q", s.Phase, s.Reason)
	}
}
