package train

import (
	"context"

	"convoy/api"
	"convoy/internal/evaluate"
	"convoy/internal/numeric/threads"
	"convoy/internal/runs"
)

// compare compares the run's model with its teacher, if it has one. A failure is only a warning,
// because the model is written already.
func (r *run) compare(ctx context.Context, s *api.JobStatus) *Comparison {
	o := evaluate.StudentOptions{Threads: max(1, min(r.Workers*r.Threads, threads.Cores())), Progress: func(done, total int) {
		r.emit(Progress{"comparing with the teacher", "examples", int64(done), int64(total)})
	}}
	compared, err := evaluate.CompareStudent(ctx, runs.NewFolders(r.Dir), r.Dir, s, o)
	if err != nil {
		r.emit(Warning(evaluate.StudentFailure(r.Dir, err)))
	}
	return compared
}
