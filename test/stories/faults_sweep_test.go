package stories

import (
	"slices"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/test/skip"
	"convoy/job"
	"convoy/test/clustertest"
)

// TestOneSweepOneTable: neither more workers nor a killed leader change a sweep's table, and
// the winner has the digest that it has alone.
func TestOneSweepOneTable(t *testing.T) {
	skip.Long(t)
	t.Parallel()
	file := clustertest.Job(3, 1) + "sweep: {method: halving, factor: 2, parameters: {optimizer.lr: [0.001, 1e30, 0.05, 0.02, 0.01]}}\n"
	sweep, err := job.ParseSweep([]byte(file), "sweep.yaml")
	if err != nil {
		t.Fatal(err)
	}
	submission := client.SweepSubmission{RequestID: "one-sweep-one-table", Sweep: sweep, Data: slices.Repeat([]*data.Set{clustertest.Small()}, 5)}
	run := func(c *clustertest.Cluster) *api.SweepRecord {
		r, err := c.Client.SubmitSweep(t.Context(), submission)
		c.Must(err, "submit")
		if len(c.Replicas) > 1 {
			c.WaitStep(r.Trials[2].Job, 2)
			c.Kill(c.Leader())
			_, err = c.Client.SubmitSweep(t.Context(), submission)
			c.Must(err, "submit again")
		}
		for _, trial := range r.Trials {
			if s := c.WaitEnd(trial.Job); s.Phase == api.Phase_PHASE_FINISHED {
				clustertest.CheckLedger(t, c.Rows(trial.Job), s)
			}
		}
		c.Must(c.Client.WatchSweep(t.Context(), r.Sweep, func(now *api.SweepRecord) error { r = now; return nil }), "watch")
		r.SubmittedUnixNanos, r.EndedUnixNanos = 0, 0
		return r
	}
	c := clustertest.Start(t, clustertest.Config{Replicas: 1, Workers: 1})
	want, got := run(c), run(clustertest.Start(t, clustertest.Config{Replicas: 3, Workers: 3}))
	if !proto.Equal(got, want) || want.Decided != 2 || want.Winner == 0 || want.Trials[1].Outcome != api.Outcome_OUTCOME_FAILED {
		t.Fatalf("with one worker:\n%v\nwith three and a killed leader:\n%v", want, got)
	}
	alone := clustertest.Alone(t, string(sweep.Trials[want.Winner-1].File.YAML()))
	if won := c.Status(want.Trials[want.Winner-1].Job).Digest; won != alone {
		t.Errorf("the winner has digest %s, alone %s", won, alone)
	}
}
