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

// fetchTeacher gives the computer the job's teacher, if it has one.
func (w *Worker) fetchTeacher(ctx, life context.Context, a *assignment, meter *stream.Meter) error {
	r := a.job.Recipe
	if !r.Taught() {
		return nil
	}
	defer meter.Whole(0)
	blob, err := w.sets(int64(r.Teacher.Loaded.Bytes), meter).Blob(ctx, r.Teacher.Stored())
	if err == nil && w.swarms(int64(r.Teacher.Loaded.Bytes)) {
		meter.Whole(blob.Manifest().Bytes())
		blob, err = w.swarmTeacher(ctx, life, a.job.ID, blob, meter)
	}
	if err != nil {
		return fmt.Errorf("the teacher: %w", err)
	}
	return a.computer.LearnFrom(blob)
}

// reportUnfamiliar tells the leader how many examples the teacher's answers keep out. It is only for
// people to read, so a failure stops nothing.
func (w *Worker) reportUnfamiliar(a *assignment, pass *api.ShareFeaturesRequest) {
	req := &api.ShareFeaturesRequest{Job: pass.Job, Worker: pass.Worker, Incarnation: pass.Incarnation, Unfamiliar: uint32(a.computer.Unfamiliar())}
	if req.Unfamiliar == 0 {
		return
	}
	_, err := client.Ask(a.ctx, w.cfg.Replicas, shareLimit, func(ctx context.Context, conn grpc.ClientConnInterface) (*api.ShareFeaturesResponse, error) {
		return api.NewFeaturesClient(conn).ShareFeatures(ctx, req)
	})
	if err != nil && a.ctx.Err() == nil {
		w.cfg.Log.Info("the count of unfamiliar images is not recorded", zap.String("job", a.job.ID), zap.Error(err))
	}
}
