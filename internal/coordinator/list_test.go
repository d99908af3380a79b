package coordinator

import (
	"context"
	"fmt"
	"slices"
	"strings"
	"testing"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// full is a replica with many jobs.
type full struct {
	*fake
	files []int // length of each job's file
}

func (f full) Jobs() (all []*api.JobRecord) {
	for i := range f.files {
		all = append(all, &api.JobRecord{Number: uint64(i + 1), Submit: &api.JobSubmit{Job: fmt.Sprintf("job-%d", i)}})
	}
	return all
}

func (f full) JobStatusOf(r *api.JobRecord) *api.JobStatus {
	return &api.JobStatus{Job: r.Submit.Job, JobFile: strings.Repeat("a", f.files[r.Number-1]), Recipe: "{}"}
}

// TestListOfManyJobs: the pages list all jobs, each response is small enough for a client, and the
// newest jobs are complete for a client that does not page.
func TestListOfManyJobs(t *testing.T) {
	const most = 8 << 20 // what coordinators and clients of older releases accept
	for name, c := range map[string]struct{ jobs, file int }{
		"none":                 {0, 0},
		"one with a long file": {1, 64 << 10},
		"many with long files": {300, 64 << 10},
		"very many":            {20000, 1200},
	} {
		t.Run(name, func(t *testing.T) {
			replica := full{files: make([]int, c.jobs)}
			for i := range replica.files {
				replica.files[i] = c.file
			}
			s := &jobService{serviceBase: &serviceBase{replica: replica}}
			request, seen := &api.ListRequest{Paged: true}, 0
			for more := true; more; {
				page, err := s.List(context.Background(), request)
				if err != nil || proto.Size(page) > most {
					t.Fatalf("%v, an answer of %d bytes", err, proto.Size(page))
				}
				for _, j := range page.Jobs {
					if want := fmt.Sprintf("job-%d", seen); j.Job != want || len(j.JobFile) != c.file {
						t.Fatalf("job %s with a file of %d bytes, want %s whole", j.Job, len(j.JobFile), want)
					}
					seen, request.After = seen+1, j.Job
				}
				more = page.More
			}
			whole, err := s.List(context.Background(), &api.ListRequest{})
			if err != nil || seen != c.jobs || len(whole.Jobs) != c.jobs || proto.Size(whole) > most {
				t.Errorf("%v: %d jobs in pages and %d at once with %d bytes, want %d", err, seen, len(whole.Jobs), proto.Size(whole), c.jobs)
			}
			if n := len(whole.Jobs); n > 0 && len(whole.Jobs[n-1].JobFile) != c.file {
				t.Errorf("the newest job has a file of %d bytes, want %d", len(whole.Jobs[n-1].JobFile), c.file)
			}
		})
	}
}

func TestListOfAQueryInPages(t *testing.T) {
	s := &jobService{serviceBase: &serviceBase{replica: full{files: slices.Repeat([]int{64 << 10}, 200)}}}
	request, next := &api.ListRequest{Query: &api.JobQuery{Where: []string{"job!=job-199"}, Sort: []string{"-submitted"}}}, 198
	for more := true; more; more = request.PageToken != "" {
		page, err := s.List(t.Context(), request)
		if err != nil || !page.Queried || proto.Size(page) > maxUnpagedListBytes {
			t.Fatalf("%v, an answer of %d bytes", err, proto.Size(page))
		}
		for _, j := range page.Jobs {
			if j.Job != fmt.Sprint("job-", next) {
				t.Fatalf("%s, want job-%d", j.Job, next)
			}
			next--
		}
		request.PageToken = page.NextPageToken
	}
	if next >= 0 {
		t.Errorf("job-%d is missing", next)
	}
}
