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
	"convoy/job/query"
)

// Bytes of one answer to List. Coordinators and clients of earlier releases take 8 MiB.
const (
	pageBytes = 2 << 20
	listBytes = 7 << 20
)

// pageJobs is the most jobs on one page of a query.
const pageJobs = 2000

// List answers however many jobs there are and however long their files.
func (s *jobService) List(_ context.Context, req *api.ListRequest) (*api.ListResponse, error) {
	records := s.replica.Jobs()
	switch {
	case req.GetQuery() != nil:
		return s.search(records, req.GetQuery(), req.GetPageToken())
	case !req.GetPaged():
		return &api.ListResponse{Jobs: s.shortened(records)}, nil
	case req.GetAfter() != "":
		i := slices.IndexFunc(records, func(r *api.JobRecord) bool { return r.Submit.Job == req.GetAfter() })
		if i < 0 {
			return nil, status.Errorf(codes.FailedPrecondition, "job %.80q, at which the last page ended, has been deleted: list the jobs again", req.GetAfter())
		}
		records = records[i+1:]
	}
	jobs := s.onePage(records)
	return &api.ListResponse{Jobs: jobs, More: len(jobs) < len(records)}, nil
}

// search returns one page of a query.
func (s *jobService) search(records []*api.JobRecord, asked *api.JobQuery, token string) (*api.ListResponse, error) {
	q, err := query.Parse(asked.GetWhere(), asked.GetSort(), time.Now())
	if err != nil {
		return nil, invalid(err)
	}
	if asked.GetWithoutFolds() {
		log := s.replica.FSM()
		records = slices.DeleteFunc(records, func(r *api.JobRecord) bool { return log.FoldOf(r.Submit.Job) != nil })
	}
	page, err := q.Page(records, s.replica.StatusOf, token, int(min(cmp.Or(asked.GetPageSize(), pageJobs), pageJobs)))
	if err != nil {
		return nil, invalid(err)
	}
	jobs := s.onePage(page.Records)
	return &api.ListResponse{Jobs: jobs, Queried: true, NextPageToken: page.TokenAfter(len(jobs)), Total: uint64(page.Total)}, nil
}

// onePage returns the statuses of the first records, as many as fit into a page.
func (s *jobService) onePage(records []*api.JobRecord) (jobs []*api.JobStatus) {
	size := 0
	for i, r := range records {
		j := s.replica.StatusOf(r)
		if size += proto.Size(j); size > pageBytes && i > 0 {
			break
		}
		jobs = append(jobs, j)
	}
	return jobs
}

// shortened leaves recipe and job file out of the oldest jobs, and then the jobs
// themselves, so that the rest has at most listBytes.
func (s *jobService) shortened(records []*api.JobRecord) (jobs []*api.JobStatus) {
	size, bare := 0, false
	for _, r := range slices.Backward(records) {
		j := s.replica.StatusOf(r)
		own := proto.Size(j) + 8 // with what frames it in the answer
		if bare = bare || size+own > listBytes*3/4; bare {
			j.Recipe, j.JobFile = "", ""
			own = proto.Size(j) + 8
		}
		if size += own; size > listBytes {
			break
		}
		jobs = append(jobs, j)
	}
	slices.Reverse(jobs)
	return jobs
}
