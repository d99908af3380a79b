package local

import (
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"convoy/api"
	"convoy/client"
	"convoy/internal/test/skip"
	"convoy/internal/test/testenv"
)

// A coordinator misses 50 MB of the log, and gets it over a link of 10 Mbit/s with a round trip of
// 100 ms. The status shows its lag meanwhile. The time is only logged.
func TestACoordinatorCatchesUpOverASlowLink(t *testing.T) {
	skip.Large(t)
	n, err := NewNetwork(0)
	if err != nil {
		t.Skip("this test makes network namespaces: ", err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	const jobs, jobBytes, rate = 200, 250_000, 10e6
	s := start(t, Options{Replicas: 3, Hosts: true, Delay: 50 * time.Millisecond})
	s.must(s.MakeLeader(s.ctx, "r1"))
	s.must(s.Kill("r3"))
	for i := range jobs {
		file := "model: lenet-relu\ndata: digits\n" + strings.Repeat("# padding\n", jobBytes/10)
		_, err := s.Client().Submit(s.ctx, client.Submission{RequestID: fmt.Sprintf("slow-link-%08d", i), File: []byte(file)})
		s.must(err)
	}
	await := func(wanted func(r3 *api.ReplicaStatus, survivable uint32) bool) {
		t.Helper()
		for tick := time.Tick(time.Second); ; <-tick {
			c, err := s.Client().Cluster(s.ctx)
			if err != nil {
				t.Fatal(err)
			}
			r3 := c.Replicas[slices.IndexFunc(c.Replicas, func(r *api.ReplicaStatus) bool { return r.Id == "r3" })]
			if c.SurvivableFailures != nil && wanted(r3, c.GetSurvivableFailures()) {
				return
			}
		}
	}
	s.must(s.ShapeLink("r3", Link{Up: rate, Down: rate}))
	before, err := s.Traffic()
	s.must(err)
	startedAt := time.Now()
	s.must(s.Restart("r3"))
	await(func(r3 *api.ReplicaStatus, survivable uint32) bool {
		return r3.Reachable && r3.MissingEntries > 0 && strings.Contains(r3.Problem, "has lagged") && survivable == 0
	})
	s.moved()
	await(func(r3 *api.ReplicaStatus, survivable uint32) bool { return r3.Problem == "" && survivable == 1 })
	after, err := s.Traffic()
	s.must(err)
	received := after["r3"].Received - before["r3"].Received
	t.Logf("caught up in %v with %d MB; the link needs %.0f s for the log", time.Since(startedAt).Round(time.Second), received/1e6, 8*jobs*jobBytes/rate)
	if received < jobs*jobBytes || received > 1.25*jobs*jobBytes {
		t.Errorf("r3 has received %d bytes for a log of %d", received, jobs*jobBytes)
	}

	s.must(s.Kill("r2"))
	ctx, _ := testenv.PatientContext(t)
	_, err = s.Client().Submit(ctx, client.Submission{RequestID: "slow-link-after-the-loss", File: []byte("{model: lenet-relu, data: digits}")})
	s.must(err)
}
