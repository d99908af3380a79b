package stories

import (
	"fmt"
	"testing"

	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/models"
	"convoy/test/clustertest"
)

// TestNormalisedNetworksHaveOneHash: each model with batch normalisation ends in the same bits,
// running averages included, with one worker, with two, and with three whose leader is killed.
func TestNormalisedNetworksHaveOneHash(t *testing.T) {
	t.Parallel()
	skip.Under(t, skip.Race, "the other tests cover what goroutines share")
	for _, m := range models.All() {
		if job.DefaultsFor(m.Name, job.Data{}).MicroBatch == 0 {
			continue
		}
		t.Run(m.Name, func(t *testing.T) {
			steps := map[string]int{"lenet-bn": 150, "resnet20": 20}[m.Name] // enough to be running at the kill
			if steps == 0 {
				skip.Large(t)
				steps = 8
			} else {
				skip.Long(t)
			}
			if m.Divided != nil {
				m.Name += "/8"
			}
			set := clustertest.Digits(10*steps-3, 4, 4<<20)
			file := fmt.Sprintf("name: every\nmodel: {name: %s, pretrained: false}\ninput: {resize: 32}\ndata: {name: small, dir: .}\nepochs: 1\nbatch: 10\nmicro_batches: 4\n", m.Name)
			digests := map[string][]int{}
			for _, cfg := range []clustertest.Config{{Workers: 1}, {Workers: 2}, {Workers: 3, Replicas: 3}} {
				t.Run(fmt.Sprint(cfg.Workers), func(t *testing.T) {
					c := clustertest.Start(t, cfg)
					id := c.Submit(clustertest.OnWorkers(cfg.Workers, file), set)
					if cfg.Replicas > 1 {
						c.WaitStep(id, 1)
						t.Logf("the leader is killed at step %d of %d", c.Status(id).GetStep(), steps)
						c.Kill(c.Leader())
					}
					digest := c.WaitDone(id).Digest
					digests[digest] = append(digests[digest], cfg.Workers)
				})
			}
			if len(digests) != 1 {
				t.Errorf("numbers of workers by digest: %v", digests)
			}
		})
	}
}
