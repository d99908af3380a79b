package coordinator

import (
	"context"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/api"
	"convoy/internal/cluster/compute"
	"convoy/internal/data/core"
	"convoy/job"
)

// commitTeacherModel commits the teacher model of a distillation job, and checks that the teacher fits
// the job's dataset. It does nothing for a job without a teacher.
func (s *jobService) commitTeacherModel(ctx context.Context, r job.Recipe, dataset core.Manifest) error {
	if !r.Taught() {
		return nil
	}
	blob, err := s.commitBlob(ctx, r.Teacher.Stored(), "the teacher")
	if err != nil {
		return err
	}
	if _, err := compute.OpenTeacher(blob, r.Teacher.Loaded, dataset, nil, nil); err != nil {
		return invalidArgument(err)
	}
	return nil
}

// recordExamplesExcludedByTeacher records in the Raft log how many unlabelled examples a job's teacher
// model excludes from training as unfamiliar. A worker reports that count once it has the teacher's
// logits for all examples.
func (s *featureCacheService) recordExamplesExcludedByTeacher(ctx context.Context, record *api.JobRecord, excludedCount uint32) error {
	r, err := s.shards.replica.FSM().Recipe(record)
	switch {
	case excludedCount <= record.Unfamiliar:
		return nil
	case err != nil || int64(excludedCount) > int64(r.Data.Unlabelled):
		return status.Errorf(codes.InvalidArgument, "%d unfamiliar examples among %d unlabelled ones", excludedCount, r.Data.Unlabelled)
	}
	return s.shards.propose(ctx, &api.Entry{Body: &api.Entry_JobUnfamiliar{JobUnfamiliar: &api.JobUnfamiliar{Job: record.Submit.Job, Examples: excludedCount}}})
}
