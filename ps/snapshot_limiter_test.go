package ps

import (
	"context"
	"errors"
	"testing"
	"testing/synctest"
	"time"
)

func TestCopiesOfStatesWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newTrainStateSnapshotLimiter(1000)
		send := func(bytes int64, want bool) (done func()) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			done, err := s.acquire(ctx, bytes, false)
			if (err == nil) != want {
				t.Fatalf("a copy of %d bytes: %v, want room: %t", bytes, err, want)
			}
			return done
		}
		first, second := send(40, true), send(40, true)
		send(40, false)
		first()
		send(500, false)
		second()
		large := send(500, true)
		send(1, false)
		large()
		s = newTrainStateSnapshotLimiter(0)
		send(1<<40, true)
		send(1<<40, true)
	})
}

func TestBusyWithALargeState(t *testing.T) {
	s := newTrainStateSnapshotLimiter(0)
	send := func(bytes int64, unlessBusy bool, want error) (done func()) {
		t.Helper()
		done, err := s.acquire(t.Context(), bytes, unlessBusy)
		if !errors.Is(err, want) {
			t.Fatalf("a copy of %d bytes, unless busy: %t: %v, want %v", bytes, unlessBusy, err, want)
		}
		return done
	}
	send(minLargeStateSnapshotBytes-1, true, nil)
	first := send(minLargeStateSnapshotBytes, true, nil)
	send(minLargeStateSnapshotBytes, true, errBusySendingTrainState)
	second := send(minLargeStateSnapshotBytes, false, nil)
	send(minLargeStateSnapshotBytes-1, true, nil)
	first()
	send(minLargeStateSnapshotBytes, true, errBusySendingTrainState)
	second()
	send(minLargeStateSnapshotBytes, true, nil)
}
