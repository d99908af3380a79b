package coordinator

import (
	"context"
	"slices"

	"google.golang.org/protobuf/proto"

	"convoy/api"
)

// Bytes of one answer to List. Coordinators and clients of earlier releases take 8 MiB.
const (
	pageBytes = 2 << 20
	listBytes = 7 << 20
)

// List answers however many jobs there are and however long their files.
func (s *jobService) List(_ context.Context, req *api.ListRequest) (*api.ListResponse, error) {
	jobs := s.replica.Jobs()
	if !req.GetPaged() {
		return &api.ListResponse{Jobs: shortened(jobs, listBytes)}, nil
	}
	if i := slices.IndexFunc(jobs, func(j *api.JobStatus) bool { return j.GetJob() == req.GetAfter() }); i >= 0 {
		jobs = jobs[i+1:]
	}
	size := 0
	for i, j := range jobs {
		if size += proto.Size(j); size > pageBytes && i > 0 {
			return &api.ListResponse{Jobs: jobs[:i], More: true}, nil
		}
	}
	return &api.ListResponse{Jobs: jobs}, nil
}

// shortened leaves recipe and job file out of the oldest jobs, and then the jobs
// themselves, so that the rest has at most limit bytes.
func shortened(jobs []*api.JobStatus, limit int) []*api.JobStatus {
	size, bare := 0, false
	for i := len(jobs) - 1; i >= 0; i-- {
		own := proto.Size(jobs[i]) + 8 // with what frames it in the answer
		if bare = bare || size+own > limit*3/4; bare {
			jobs[i].Recipe, jobs[i].JobFile = "", ""
			own = proto.Size(jobs[i]) + 8
		}
		if size += own; size > limit {
			return jobs[i+1:]
		}
	}
	return jobs
}
