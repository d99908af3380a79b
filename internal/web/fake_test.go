package web

import (
	"context"
	"iter"
	"math"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"google.golang.org/grpc/codes"

	"convoy/api"
	"convoy/client"
	"convoy/data"
	"convoy/internal/prepare/resolve"
	"convoy/job"
)

// markup stands in every text that the fake cluster has, also where a real one refuses it.
const markup = `"><s>`

// fake is a cluster. Calls that it lacks panic.
type fake struct {
	cluster
	recipe      string
	steps, rows atomic.Uint64 // that each job has, and that were read
	gate        chan struct{} // if not nil, Rows waits for it
	submitted   []client.Submission
}

type cluster = Cluster

func newFake(t *testing.T, model string) *fake {
	file, err := job.Parse([]byte("data: digits\nmodel: "+model), "job file")
	if err != nil {
		t.Fatal(err)
	}
	_, recipe, err := resolve.Job(file, data.Digits().Manifest)
	if err != nil {
		t.Fatal(err)
	}
	f := &fake{recipe: string(recipe.Canonical())}
	f.steps.Store(1000)
	return f
}

func (f *fake) job(id string, phase api.Phase, place uint32) *api.JobStatus {
	return &api.JobStatus{
		Job: id, Phase: phase, Place: place, Recipe: f.recipe, Step: f.steps.Load(), Committed: f.steps.Load(),
		Owner: "ada" + markup, Notes: markup, Reason: markup, Tags: []string{markup}, Sweep: "s", CheckpointSha256: "1",
		Timing: &api.Timing{Why: markup, StepSeconds: 0.01, LinkBytes: 1e5, Workers: []*api.WorkerTiming{
			{Worker: markup, WaitsFor: markup, ComputeSeconds: 0.001, SendSeconds: 0.001, WaitSeconds: 0.002},
		}},
	}
}

func (f *fake) Status(_ context.Context, id string) (*api.JobStatus, error) {
	switch id {
	case "gone":
		return nil, refusal(codes.NotFound, "no job %s", markup)
	case "lost":
		return nil, &client.UnreachableError{}
	}
	return f.job(id+markup, api.Phase_PHASE_RUNNING, 0), nil
}

func (f *fake) SearchPage(_ context.Context, q client.Query, _ string) (client.Page, error) {
	jobs, total, err := q.Among([]*api.JobStatus{
		f.job("ended"+markup, api.Phase_PHASE_FINISHED, 0), f.job("a"+markup, api.Phase_PHASE_RUNNING, 0),
		f.job("4", api.Phase_PHASE_PAUSED, 0), f.job("3", api.Phase_PHASE_QUEUED, 0),
		f.job("2", api.Phase_PHASE_RUNNING, 2), f.job("1", api.Phase_PHASE_QUEUED, 1),
	})
	return client.Page{Jobs: jobs, Total: total, Next: "token"}, err
}

func (*fake) Cluster(context.Context) (*api.ClusterStatus, error) {
	return &api.ClusterStatus{
		Leader: markup, Workers: []*api.WorkerStatus{{
			Id: markup, Job: markup, Problem: markup, Drain: &api.Drain{Reason: markup, By: markup}, Health: &api.WorkerHealth{State: markup, Reason: markup},
		}},
		Replicas: []*api.ReplicaStatus{{Id: markup, Reachable: true, Problem: markup}},
	}, nil
}

var sweep = &api.SweepRecord{
	Sweep: "s", Winner: 1, Plan: &api.SweepPlan{Keys: []string{markup}},
	Trials: []*api.Trial{{Job: markup, Values: []string{markup}, Reason: markup, Epochs: 1, TestAccuracy: 0.75}},
}

func (*fake) Sweep(context.Context, string) (*api.SweepRecord, error) { return sweep, nil }

func (*fake) Sweeps(context.Context) iter.Seq2[*api.SweepSummary, error] {
	return func(yield func(*api.SweepSummary, error) bool) {
		yield(&api.SweepSummary{Record: sweep, Winner: sweep.Trials[0]}, nil)
	}
}

// Rows has epochs of 100 steps, of which the third is the best. One loss is NaN.
func (f *fake) Rows(_ context.Context, _ string, step uint64) iter.Seq2[*api.LedgerRow, error] {
	return func(yield func(*api.LedgerRow, error) bool) {
		if f.gate != nil {
			<-f.gate
		}
		for ; step < f.steps.Load(); step++ {
			row := &api.LedgerRow{Step: step, Epoch: uint32(step/100 + 1), Evaluation: step%100 == 99, Examples: 2, LossSum: 1, Workers: []string{markup}}
			switch step {
			case 7:
				row.LossSum = math.NaN()
			case 299:
				row.Correct = 1
			}
			if !yield(row, nil) {
				return
			}
			f.rows.Add(1)
		}
	}
}

func (*fake) Logs(_ context.Context, _ string, _ bool, see func(*api.LogLine) error) (err error) {
	for range 600 {
		err = see(&api.LogLine{Replica: markup, Text: markup})
	}
	return err
}

func (*fake) Usage(context.Context, *api.UsageRequest) (*api.UsageResponse, error) {
	return &api.UsageResponse{Sets: []*api.SetUsage{
		{Name: markup, Manifest: markup, Kind: api.SetKind_SET_KIND_DATA, UsedUnixNanos: 1},
		{Name: "theirs", Manifest: "1", Kind: api.SetKind_SET_KIND_DATA, UsedUnixNanos: 2, Unreadable: true},
	}}, nil
}

func (*fake) WriteModel(context.Context, string, bool, *os.File) (*api.JobStatus, error) {
	return nil, refusal(codes.NotFound, "download")
}

func (f *fake) Submit(_ context.Context, s client.Submission) (*api.JobStatus, error) {
	f.submitted = append(f.submitted, s)
	return &api.JobStatus{Job: "new"}, nil
}

// expect checks a response's status, that markup stays text, and that it has some texts.
// It must lack those that begin with "!".
func expect(t *testing.T, p *Page, r *http.Request, code int, texts ...string) string {
	t.Helper()
	w := httptest.NewRecorder()
	p.ServeHTTP(w, r)
	_, body, _ := strings.Cut(w.Body.String(), "</script>")
	if w.Code != code || strings.Contains(w.Body.String(), "<s>") {
		t.Errorf("%s: status %d, want %d and no markup\n%.300s\n%s", r.URL, w.Code, code, w.Body, body)
	}
	for _, text := range texts {
		if part, not := strings.CutPrefix(text, "!"); strings.Contains(body, part) == not {
			t.Errorf("%s: want %q in\n%s", r.URL, text, body)
		}
	}
	return body
}

func get(url string) *http.Request { return httptest.NewRequest("GET", url, nil) }

func (*fake) Manifest(context.Context, job.Data) (data.Manifest, error) {
	return data.Digits().Manifest, nil
}
