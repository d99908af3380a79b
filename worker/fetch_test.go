package worker

import (
	"context"
	"fmt"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc"
	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/internal/cluster/state"
)

func TestQueueForAState(t *testing.T) {
	for _, c := range []struct {
		name       string
		refusal    codes.Code
		lasts      time.Duration
		wantWaited time.Duration
		wantState  bool
	}{
		{"busy for a while", codes.ResourceExhausted, time.Second, time.Second, true},
		{"busy for ever", codes.ResourceExhausted, time.Hour, busyReplicaRetryWindow, true},
		{"without a state", codes.FailedPrecondition, time.Hour, 0, false},
	} {
		synctest.Test(t, func(t *testing.T) {
			begun := time.Now()
			replicas := func() []grpc.ClientConnInterface { return make([]grpc.ClientConnInterface, 3) }
			got, err := fetchFromIdleReplica(t.Context(), replicas, func(_ context.Context, _ grpc.ClientConnInterface, unlessBusy bool) (*state.Snapshot, error) {
				if unlessBusy && time.Since(begun) < c.lasts {
					return nil, fmt.Errorf("fetch the state: %w", status.Error(c.refusal, c.name))
				}
				return &state.Snapshot{}, nil
			})
			if waited := time.Since(begun); waited != c.wantWaited || (got != nil) != c.wantState {
				t.Errorf("%s: %v, %v after %v; want a state: %t, after %v", c.name, got, err, waited, c.wantState, c.wantWaited)
			}
		})
	}
}
