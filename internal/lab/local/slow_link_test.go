//go:build long

package local

import (
	"fmt"
	"math"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"golang.org/x/sync/errgroup"

	"convoy/api"
	"convoy/client"
	"convoy/internal/formats/rundir"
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
	const rate = 10e6
	s := start(t, Options{Replicas: 3, Hosts: true, Delay: 50 * time.Millisecond})
	s.must(s.MakeLeader(s.ctx, "r1"))
	s.must(s.Kill("r3"))
	file := "data: digits\nmodel:\n  layers:\n    - {type: flatten}\n"
	for i := range 550 { // long names make an entry large with little work
		file += fmt.Sprintf("    - {type: linear, name: layer%0190d, out: 10}\n", i)
	}
	logBytes := func() (total int64) {
		segments, err := os.ReadDir(filepath.Join(filepath.Dir(s.Log("r1")), "r1", rundir.Raft))
		s.must(err)
		for _, segment := range segments {
			info, err := segment.Info()
			s.must(err)
			total += info.Size()
		}
		return total
	}
	for round := 0; logBytes() < 50e6; round++ {
		var submitting errgroup.Group
		for i := range 8 {
			submitting.Go(func() error {
				_, err := s.Client().Submit(s.ctx, client.Submission{RequestID: fmt.Sprintf("slow-link-%08d-%d", round, i), File: []byte(file)})
				return err
			})
		}
		s.must(submitting.Wait())
	}
	missedBytes := float64(logBytes())
	await := func(wanted func(r3 *api.ReplicaStatus, survivable uint32) bool) {
		t.Helper()
		fewestMissing := uint64(math.MaxUint64)
		for tick := time.Tick(time.Second); ; <-tick {
			c, err := s.Client().Cluster(s.ctx)
			if err != nil {
				t.Fatal(err)
			}
			r3 := c.Replicas[slices.IndexFunc(c.Replicas, func(r *api.ReplicaStatus) bool { return r.Id == "r3" })]
			if r3.MissingEntries > 0 && r3.MissingEntries < fewestMissing { // a busy machine may take long, but must advance
				fewestMissing = r3.MissingEntries
				s.moved()
			}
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
	received := float64(after["r3"].Received - before["r3"].Received)
	t.Logf("caught up in %v with %.0f MB; the link needs %.0f s for the log", time.Since(startedAt).Round(time.Second), received/1e6, 8*missedBytes/rate)
	if received < 0.9*missedBytes || received > 1.25*missedBytes {
		t.Errorf("r3 has received %.0f bytes for a log of %.0f", received, missedBytes)
	}

	s.must(s.Kill("r2"))
	ctx, _ := testenv.PatientContext(t)
	_, err = s.Client().Submit(ctx, client.Submission{RequestID: "slow-link-after-the-loss", File: []byte("{model: lenet-relu, data: digits}")})
	s.must(err)
}
