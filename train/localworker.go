package train

import (
	"context"
	"errors"
	"net"

	"convoy/internal/coordinator"
	"convoy/worker"
)

// This file runs a worker in a coordinator's process, for `train` and `serve --worker`.

// RunLocalWorker runs a worker until ctx ends. It sets the transport of cfg, and the address for all-reduce if
// other machines can take part.
func RunLocalWorker(ctx context.Context, server *coordinator.Server, cfg worker.Config) error {
	transport, release, err := server.OpenWorkerTransport(ctx, cfg.ID)
	if errors.Is(err, context.Canceled) {
		return nil
	} else if err != nil {
		return err
	}
	cfg.Transport = transport
	if server.WorkerListenHost() != "" {
		cfg.ListenAddress = net.JoinHostPort(server.WorkerListenHost(), "0")
	}
	w, err := worker.New(cfg)
	if err == nil {
		err = w.Run(ctx)
	}
	return errors.Join(err, release())
}
