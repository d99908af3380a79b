package coordinator

import (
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

func TestListWithoutAQueryIsWholeOrRefused(t *testing.T) {
	for jobs, fits := range map[int]bool{0: true, 10: true, 300: false} {
		s := &jobService{serviceBase: &serviceBase{replica: full{files: slices.Repeat([]int{64 << 10}, jobs)}}}
		list, err := s.List(t.Context(), &api.ListRequest{})
		if (err == nil) != fits || fits && len(list.Jobs) != jobs {
			t.Errorf("%d of %d jobs are listed: %v", len(list.GetJobs()), jobs, err)
		}
	}
}

func TestListOfAQueryInPages(t *testing.T) {
	s := &jobService{serviceBase: &serviceBase{replica: full{files: slices.Repeat([]int{64 << 10}, 200)}}}
	request, next := &api.ListRequest{Query: &api.JobQuery{Where: []string{"job!=job-199"}, Sort: []string{"-submitted"}}}, 198
	for more := true; more; more = request.PageToken != "" {
		page, err := s.List(t.Context(), request)
		if err != nil || !page.Queried || proto.Size(page) > 2*maxJobPageBytes {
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
