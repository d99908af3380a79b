package client

import (
	"context"
	"errors"
	"fmt"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/health/grpc_health_v1"
	"google.golang.org/grpc/status"

	"convoy/api"
)

// Health returns nil once a coordinator reports that it is serving: it knows a leader, votes, and
// holds the running jobs' states. If one answers and does not serve, the error says why.
func (c *Client) Health(ctx context.Context) error {
	var unready string
	err := c.ask(ctx, c.timeout, func(ctx context.Context, r replica) error {
		answer, err := grpc_health_v1.NewHealthClient(r.conn).Check(ctx, &grpc_health_v1.HealthCheckRequest{})
		if err != nil || answer.GetStatus() == grpc_health_v1.HealthCheckResponse_SERVING {
			return err
		}
		why := "is stopping"
		switch h, err := r.Held(ctx, &api.HeldRequest{}); {
		case ctx.Err() != nil && unready != "":
			return ctx.Err()
		case h.GetUnready() != "":
			why = h.Unready
		case err == nil: // an earlier release has no other reason
			why = "knows no leader"
		}
		unready = fmt.Sprintf("the coordinator at %s does not serve: it %s", r.address, why)
		return status.Error(codes.Unavailable, "it says that it does not serve")
	})
	if e, is := errors.AsType[*UnreachableError](err); is {
		e.unready = unready
	}
	return err
}
