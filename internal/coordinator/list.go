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

// These constants limit the size of one List response, with and without paging. Both stay below 8 MiB,
// the largest message that the coordinators and clients of older releases accept.
const (
	maxJobPageBytes     = 2 << 20
	maxUnpagedListBytes = 7 << 20
)

// maxJobsPerPage is the default and the largest page size of a job query. A page also ends at
// maxJobPageBytes.
const maxJobsPerPage = 2000

// List returns the statuses of jobs. It pages or truncates the list, so that the response fits into a
// gRPC message however many jobs there are.
func (s *jobService) List(_ context.Context, req *api.ListRequest) (*api.ListResponse, error) {
	records := s.replica.Jobs()
	switch {
	case req.GetQuery() != nil:
		return s.queryJobs(records, req.GetQuery(), req.GetPageToken())
	case !req.GetPaged():
		return &api.ListResponse{Jobs: s.truncatedJobList(records)}, nil
	case req.GetAfter() != "":
		i := slices.IndexFunc(records, func(r *api.JobRecord) bool { return r.Submit.Job == req.GetAfter() })
		if i < 0 {
			return nil, status.Errorf(codes.FailedPrecondition, "job %.80q, at which the last page ended, has been deleted: list the jobs again", req.GetAfter())
		}
		records = records[i+1:]
	}
	jobs := s.jobStatusesFittingPage(records)
	return &api.ListResponse{Jobs: jobs, More: len(jobs) < len(records)}, nil
}

// queryJobs filters and sorts the jobs by a client's query, and returns one page of the result.
func (s *jobService) queryJobs(records []*api.JobRecord, jobQuery *api.JobQuery, pageToken string) (*api.ListResponse, error) {
	q, err := query.Parse(jobQuery.GetWhere(), jobQuery.GetSort(), time.Now())
	if err != nil {
		return nil, invalidArgument(err)
	}
	if jobQuery.GetWithoutFolds() {
		fsm := s.replica.FSM()
		records = slices.DeleteFunc(records, func(r *api.JobRecord) bool { return fsm.ParentJobOfFold(r.Submit.Job) != nil })
	}
	page, err := q.Page(records, s.replica.JobStatusOf, pageToken, int(min(cmp.Or(jobQuery.GetPageSize(), maxJobsPerPage), maxJobsPerPage)))
	if err != nil {
		return nil, invalidArgument(err)
	}
	jobs := s.jobStatusesFittingPage(page.Records)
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

// truncatedJobList returns the job statuses for a client that does not page, in at most
// maxUnpagedListBytes. To fit, it first omits the training configuration (recipe and job file) of the
// oldest jobs, and then omits the oldest jobs altogether.
func (s *jobService) truncatedJobList(records []*api.JobRecord) (jobs []*api.JobStatus) {
	size, stripped := 0, false
	for _, r := range slices.Backward(records) {
		j := s.replica.JobStatusOf(r)
		jobBytes := proto.Size(j) + 8 // 8 bytes cover the protobuf tag and length
		if stripped = stripped || size+jobBytes > maxUnpagedListBytes*3/4; stripped {
			j.Recipe, j.JobFile = "", ""
			jobBytes = proto.Size(j) + 8
		}
		if size += jobBytes; size > maxUnpagedListBytes {
			break
		}
		jobs = append(jobs, j)
	}
	slices.Reverse(jobs)
	return jobs
}
