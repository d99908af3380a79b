package stories

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/job"
	"convoy/test/clustertest"
)

// TestARestoredSweepHasTheSameTable backs up a sweep whose trials wait at a rung for a paused one.
func TestARestoredSweepHasTheSameTable(t *testing.T) {
	t.Parallel()
	c := clustertest.Start(t, clustertest.Config{Replicas: 2})
	sweep, err := job.ParseSweep([]byte(clustertest.Job(2, 1)+"sweep: {method: halving, factor: 2, parameters: {optimizer.lr: [0.05, 0.001]}}\n"), "sweep.yaml")
	c.Must(err, "parse")
	r, err := c.Client.SubmitSweep(t.Context(), client.SweepSubmission{RequestID: "a-restored-sweep", Sweep: sweep, Data: slices.Repeat([]*data.Set{clustertest.Small()}, 2)})
	c.Must(err, "submit")
	first, paused := r.Trials[0].Job, r.Trials[1].Job
	c.Pause(paused)
	c.AddWorker()
	c.WaitFor(first, func(s *api.JobStatus) bool { return s.HasTest && s.Phase == api.Phase_PHASE_QUEUED })
	file, err := backUp(c)
	c.Must(err, "back up")

	finish := func() (table *api.SweepRecord, digest string) {
		c.Resume(paused)
		c.WaitDone(paused)
		digest = c.WaitDone(first).Digest
		c.Must(c.Client.WatchSweep(t.Context(), r.Sweep, func(now *api.SweepRecord) error { table = now; return nil }), "watch")
		table.EndedUnixNanos = 0
		return table, digest
	}
	want, wantDigest := finish()
	replace(c, "x")("x", file)
	c.AddWorker()
	if got, digest := finish(); !proto.Equal(got, want) || digest != wantDigest || want.Winner == 0 {
		t.Errorf("restored: %s\n%v\nwant %s\n%v", digest, got, wantDigest, want)
	}
}
