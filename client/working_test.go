package client

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"google.golang.org/grpc/codes"
	"google.golang.org/grpc/status"

	"convoy/internal/system/sleep"
)

// slow returns a server whose methods take some time each. It counts the submissions that it begins.
func slow(submit, probe time.Duration, begun *atomic.Int32) *fake {
	return &fake{delay: func(ctx context.Context, method string) error {
		takes := probe
		if method == "Submit" {
			takes = submit
			begun.Add(1)
		}
		sleep.For(ctx, takes)
		return status.FromContextError(ctx.Err()).Err()
	}}
}

func TestASubmissionLastsWhileTheLeaderAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		leader := slow(5*time.Minute, 3*time.Second, &begun)
		if _, err := dialFakes(t, DefaultTimeout, leader, nil).Submit(t.Context(), Submission{}); err != nil || begun.Load() != 1 {
			t.Errorf("%d attempts, want one that succeeds: %v", begun.Load(), err)
		}
	})
}

func TestASubmissionLeavesACoordinatorThatHangs(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		began := time.Now()
		_, err := dialFakes(t, DefaultTimeout, slow(time.Hour, time.Hour, &begun), &fake{}).Submit(t.Context(), Submission{})
		if took := time.Since(began); err != nil || took > DefaultTimeout {
			t.Errorf("beside a healthy one, after %v: %v", took, err)
		}
		began = time.Now()
		_, err = dialFakes(t, DefaultTimeout, slow(time.Hour, time.Hour, &begun)).Submit(t.Context(), Submission{})
		if took := time.Since(began); !errors.As(err, new(*UnreachableError)) || took > DefaultTimeout {
			t.Errorf("alone, after %v: %v", took, err)
		}
	})
}

func TestASubmissionThatKeepsFailingEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var begun atomic.Int32
		leader := slow(time.Minute, 0, &begun)
		work := leader.delay
		leader.delay = func(ctx context.Context, method string) error {
			if err := work(ctx, method); err != nil || method != "Submit" {
				return err
			}
			return status.Error(codes.Unavailable, "leadership has moved")
		}
		_, err := dialFakes(t, DefaultTimeout, leader).Submit(t.Context(), Submission{})
		if !errors.As(err, new(*UnreachableError)) || begun.Load() != 1+maxExtensions {
			t.Errorf("%d attempts: %v", begun.Load(), err)
		}
	})
}
