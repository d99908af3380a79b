package coordinator

import (
	"cmp"
	"context"
	"slices"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"
	"google.golang.org/protobuf/proto"

	"convoy/api"
	"convoy/internal/job/query"
)

// maxJobPageBytes limits the size of one List response, so that it fits into a gRPC message.
const maxJobPageBytes = 2 << 20

// maxJobsPerPage is the default and the largest page size of a job query. A page also ends at
// maxJobPageBytes.
const maxJobsPerPage = 2000

// List filters and sorts the jobs by a client's query, and returns one page of the result. A caller
// without a query may not know of pages, so it gets all jobs or an error.
func (s *jobService) List(_ context.Context, req *api.ListRequest) (*api.ListResponse, error) {
	records, jobQuery := s.replica.Jobs(), req.GetQuery()
	q, err := query.Parse(jobQuery.GetWhere(), jobQuery.GetSort(), time.Now())
	if err != nil {
		return nil, invalidArgument(err)
	}
	if jobQuery.GetWithoutFolds() {
		fsm := s.replica.FSM()
		records = slices.DeleteFunc(records, func(r *api.JobRecord) bool { return fsm.ParentJobOfFold(r.Submit.Job) != nil })
	}
	page, err := q.Page(records, s.replica.JobStatusOf, req.GetPageToken(), int(min(cmp.Or(jobQuery.GetPageSize(), maxJobsPerPage), maxJobsPerPage)))
	if err != nil {
		return nil, invalidArgument(err)
	}
	jobs := s.jobStatusesFittingPage(page.Records)
	if jobQuery == nil && len(jobs) < page.Total {
		return nil, status.Errorf(codes.FailedPrecondition, "%d jobs do not fit into one answer: send a query, and ask for its pages", page.Total)
	}
	return &api.ListResponse{Jobs: jobs, Queried: true, NextPageToken: page.TokenAfter(len(jobs)), Total: uint64(page.Total)}, nil
}

// jobStatusesFittingPage returns the statuses of as many leading records as fit into maxJobPageBytes. The
// first record is always included.
func (s *jobService) jobStatusesFittingPage(records []*api.JobRecord) (jobs []*api.JobStatus) {
	size := 0
	for i, r := range records {
		j := s.replica.JobStatusOf(r)
		if size += proto.Size(j); size > maxJobPageBytes && i > 0 {
			break
		}
		jobs = append(jobs, j)
	}
	return jobs
}
