package benchcmd

import (
	"context"
	"errors"
	"os"

	"github.com/rogpeppe/go-internal/robustio"
	"go.uber.org/zap"
	"golang.org/x/sync/errgroup"

	"convoy/client"
	"convoy/internal/coordinator"
	"convoy/internal/runs"
	"convoy/train"
	"convoy/worker"
)

// withTrainCluster is lab.ScalingOptions.WithTrainCluster. Unlike package train, it accepts any submission,
// such as one with generated images, and leaves no run behind.
func withTrainCluster(ctx context.Context, threads int, do func(context.Context, *client.Client) error) (err error) {
	dir, err := os.MkdirTemp("", "convoy-train-")
	if err != nil {
		return err
	}
	defer func() { err = errors.Join(err, robustio.RemoveAll(dir)) }()
	server, err := coordinator.Open(coordinator.Config{InProcess: true, ID: runs.ReplicaID, Cluster: runs.ClusterName, Dir: dir})
	if err != nil {
		return err
	}
	ctx, stop := context.WithCancel(ctx)
	defer stop()
	group, ctx := errgroup.WithContext(ctx)
	group.Go(func() error { return server.Run(ctx) })
	cl, err := client.Target{Addresses: server.Addr()}.Dial(client.Options{Dialer: server.Dial})
	if err != nil {
		stop()
		return errors.Join(err, group.Wait())
	}
	group.Go(func() error {
		return train.RunLocalWorker(ctx, server, worker.Config{
			ID: "w1", ClusterName: runs.ClusterName, Threads: threads, ColocatedWorkerCount: 1, CoordinatorConns: cl.Connections, Log: zap.NewNop(),
		})
	})
	group.Go(func() error {
		defer stop()
		return do(ctx, cl)
	})
	return errors.Join(group.Wait(), cl.Close())
}
