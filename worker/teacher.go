package worker

import (
	"context"
	"fmt"

	"go.uber.org/zap"
	"google.golang.org/grpc"

	"convoy/api"
	"convoy/client"
	"convoy/worker/internal/stream"
)

// fetchTeacher downloads the teacher model of a distillation job, and passes it to the job's
// compute.Computer. It does nothing for other jobs.
func (w *Worker) fetchTeacher(ctx, lifetime context.Context, lj *loadedJob, meter *stream.DataLoadMeter) error {
	r := lj.job.Recipe
	if !r.Taught() {
		return nil
	}
	defer meter.SetExpectedBytes(0)
	blob, err := w.newShardClient(int64(r.Teacher.Loaded.Bytes), meter).Blob(ctx, r.Teacher.Stored())
	if err == nil && w.shouldUseSwarm(int64(r.Teacher.Loaded.Bytes)) {
		meter.SetExpectedBytes(blob.Manifest().Bytes())
		blob, err = w.fetchTeacherFromSwarm(ctx, lifetime, lj.job.ID, blob, meter)
	}
	if err != nil {
		return fmt.Errorf("the teacher: %w", err)
	}
	return lj.computer.LoadTeacher(blob, w.cfg.Device, w.deviceNote(lj.job.ID))
}

// reportOutOfDistributionCount tells the leader how many unlabelled examples are excluded from training on
// the basis of the teacher's logits. The count is only shown to users, so a failure is merely logged.
func (w *Worker) reportOutOfDistributionCount(lj *loadedJob, passRequest *api.ShareFeaturesRequest) {
	req := &api.ShareFeaturesRequest{Job: passRequest.Job, Worker: passRequest.Worker, Incarnation: passRequest.Incarnation, Unfamiliar: uint32(lj.computer.CountOutOfDistributionExamples())}
	if req.Unfamiliar == 0 {
		return
	}
	_, err := client.Ask(lj.ctx, w.cfg.CoordinatorConns, shareFeaturesTimeout, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.ShareFeaturesResponse, error) {
		return api.NewFeaturesClient(conn).ShareFeatures(ctx, req)
	})
	if err != nil && lj.ctx.Err() == nil {
		w.cfg.Log.Info("the count of unfamiliar images is not recorded", zap.String("job", lj.job.ID), zap.Error(err))
	}
}
