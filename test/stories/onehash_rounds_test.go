package stories

import (
	"context"
	"fmt"
	"sync/atomic"
	"testing"

	"convoy/internal/cluster/bus"
	"convoy/internal/test/skip"
	"convoy/test/clustertest"
)

// roundsJob has three epochs of three rounds on roundsSet, of 2, 2 and 3 local steps.
const roundsJob = `model:
  layers:
    - {type: conv, out: 4, kernel: 5, stride: 2, bias: false}
    - {type: batchnorm}
    - {type: relu}
    - {type: maxpool, kernel: 2}
    - {type: flatten}
    - {type: dropout, rate: 0.2}
    - {type: linear, out: 10}
data: {name: small, dir: .}
epochs: 3
batch: 16
micro_batches: 8
local_steps: 3
augment: {shift: 1, mixup: 0.5}
optimizer: {lr: 0.02, momentum: 0.9, nesterov: true, weight_decay: 0.001}
schedule: {type: cosine, warmup_steps: 3}
`

const roundsDigest = "fe3f4ca69f576e57a5ec57d9f8cc4a1ea265b63f464c8dc6241f221f583c06d8"

// stagedRoundsDigest is that of stagedJob with 5 local steps.
const stagedRoundsDigest = "547ca6a2c877359aa556182bcc878c06e5a318cfd5b473c4432cb04fcbceb18e"

func submitRounds(c *clustertest.Cluster, file string) string {
	return c.Submit(file, clustertest.Digits(99, 31, 4<<20))
}

func TestRoundsHaveOneHash(t *testing.T) {
	skip.Under(t, skip.Race, "goroutines meet there as in TestPausedRoundsKeepTheirHash")
	t.Parallel()
	for _, cfg := range []clustertest.Config{{Workers: 1, Threads: 2}, {Workers: 3}, {Workers: 8}} {
		t.Run(fmt.Sprint(cfg.Workers), func(t *testing.T) {
			skip.Case(t, cfg.Workers == 3)
			t.Parallel()
			c := clustertest.Start(t, cfg)
			file := clustertest.OnWorkers(cfg.Workers, roundsJob)
			if cfg.Workers == 3 {
				file += "audit: 1\n"
			}
			if got := c.WaitDone(submitRounds(c, file)).Digest; got != roundsDigest {
				t.Errorf("digest %s, want %s", got, roundsDigest)
			}
		})
	}
}

// A barrier keeps a job within a round: from that step on, the first replica's result is lost.
type barrier struct {
	step, reached atomic.Uint64
}

type behind struct {
	bus.Transport
	*barrier
}

func (b behind) Publish(subject string, m bus.Message) error {
	if p := m.GetPartial(); p != nil && p.Step >= b.step.Load() && p.Low == 0 {
		b.reached.Store(p.Step)
		return nil
	}
	return b.Transport.Publish(subject, m)
}

// TestRoundsSurviveKills kills a worker and the leader within two rounds. Workers add the second
// job's changes, which are rounded, and its stages start from frozen layers.
func TestRoundsSurviveKills(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	for name, job := range map[string]struct {
		file, digest string
		within       []uint64
	}{
		"SGD":    {roundsJob, roundsDigest, []uint64{1, 6}},
		"stages": {stagedJob + "local_steps: 5\n", stagedRoundsDigest, []uint64{14, 25}},
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			var b barrier
			b.step.Store(job.within[0])
			c := clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 4, Wrap: func(_ string, c bus.Transport) bus.Transport { return behind{c, &b} }})
			id := submitRounds(c, clustertest.OnWorkers(4, job.file))
			for i, next := range []uint64{job.within[1], 1000} {
				c.WaitStep(id, int(b.step.Load()))
				c.Eventually("a result of the round", func(context.Context) bool { return b.reached.Load() == b.step.Load() })
				leader := c.Leader()
				c.KillWorker(fmt.Sprint("w", i+1))
				c.Kill(leader)
				b.step.Store(next)
				c.Restart(leader)
			}
			done := c.WaitDone(id)
			clustertest.CheckLedger(t, c.Rows(id), done)
			alone := clustertest.Start(t, clustertest.Config{Workers: 1})
			if want := alone.WaitDone(submitRounds(alone, job.file)).Digest; done.Digest != want || want != job.digest {
				t.Errorf("digest %s with faults, %s in one process, want %s", done.Digest, want, job.digest)
			}
		})
	}
}

func TestPausedRoundsKeepTheirHash(t *testing.T) {
	t.Parallel()
	var b barrier
	b.step.Store(2)
	c := clustertest.Start(t, clustertest.Config{Workers: 2, Wrap: func(_ string, c bus.Transport) bus.Transport { return behind{c, &b} }})
	id := submitRounds(c, roundsJob)
	c.WaitStep(id, 2)
	c.Pause(id)
	if s := c.WaitPaused(id); s.Step != 2 || s.TrainingSteps != 4 || s.TrainingStepsTotal != 21 {
		t.Errorf("paused after %d rounds and %d of %d training steps, want 2, 4 and 21", s.Step, s.TrainingSteps, s.TrainingStepsTotal)
	}
	b.step.Store(1000)
	c.Resume(id)
	if got := c.WaitDone(id).Digest; got != roundsDigest {
		t.Errorf("digest %s, want %s", got, roundsDigest)
	}
}
