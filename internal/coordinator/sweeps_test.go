package coordinator

import (
	"fmt"
	"slices"
	"testing"

	"google.golang.org/grpc/codes"
	"google.golang.org/protobuf/proto"

	"convoy/api"
)

func sweepRequest(trials int) *api.SubmitSweepRequest {
	req := &api.SubmitSweepRequest{RequestId: "0123456789abcdef", Plan: &api.SweepPlan{Name: "s", Metric: "loss"}, Manifests: [][]byte{nil}}
	for range trials {
		req.Trials = append(req.Trials, &api.TrialRequest{JobFile: []byte("model: lenet\ndata: digits\n")})
	}
	return req
}

func TestAWrongSweepWritesNothing(t *testing.T) {
	c := startCluster(t, 1)
	for _, spoil := range []func(*api.SubmitSweepRequest){
		func(r *api.SubmitSweepRequest) { r.Plan = nil },
		func(r *api.SubmitSweepRequest) { r.Trials = nil },
		func(r *api.SubmitSweepRequest) { r.Plan.Keys = []string{"seed"} },
		func(r *api.SubmitSweepRequest) { r.Plan.Rungs = []*api.Rung{{Epochs: 1}} },
		func(r *api.SubmitSweepRequest) { r.Trials[2].Manifest = 1 },
		func(r *api.SubmitSweepRequest) { r.Trials[2].JobFile = []byte("model: none\ndata: digits\n") },
	} {
		req := sweepRequest(3)
		spoil(req)
		_, err := api.NewExperimentsClient(c.conn("r1")).SubmitSweep(c.ctx(), req)
		wantCode(t, err, codes.InvalidArgument)
	}
	if n := len(c.group.entries); n > 0 {
		t.Errorf("%d entries in the log", n)
	}
}

func TestSweepPartsFitTheLog(t *testing.T) {
	const n = 1000
	parts, err := splitSweepIntoEntries("s", sweepRequest(n), slices.Repeat([]validatedJob{{submitEntry: &api.JobSubmit{JobFile: make([]byte, 1500)}}}, n))
	next := 0
	for _, p := range parts {
		if size := proto.Size(p); size > maxSubmitEntryBytes || int(p.First) != next || p.Last != (next+len(p.Jobs) == n) {
			t.Errorf("after %d trials: %d bytes, first %d, last %t", next, size, p.First, p.Last)
		}
		next += len(p.Jobs)
	}
	if next != n {
		t.Errorf("%d trials, %v", next, err)
	}
}

func TestSweepsComeInPages(t *testing.T) {
	c := startCluster(t, 1)
	jobs := api.NewExperimentsClient(c.conn("r1"))
	for i := range maxSweepsPerPage + 5 {
		req := sweepRequest(1)
		req.RequestId += fmt.Sprint(i)
		if _, err := jobs.SubmitSweep(c.ctx(), req); err != nil {
			t.Fatal(err)
		}
	}
	for before, want := range map[uint64]int{0: maxSweepsPerPage, 6: 5} {
		page, err := jobs.ListSweeps(c.ctx(), &api.ListSweepsRequest{Before: before})
		if len(page.GetSweeps()) != want || page.GetMore() != (before == 0) {
			t.Errorf("before %d: %d sweeps, more %t, %v", before, len(page.GetSweeps()), page.GetMore(), err)
		}
	}
	_, err := jobs.Sweep(c.ctx(), &api.SweepRequest{Sweep: "s"})
	wantCode(t, err, codes.NotFound)
}
