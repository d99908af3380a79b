package ps

import (
	"context"
	"testing"
	"testing/synctest"
	"time"
)

func TestCopiesOfStatesWaitForRoom(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newSending(1000)
		send := func(bytes int64, want bool) (done func()) {
			t.Helper()
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			done, err := s.await(ctx, bytes)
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
		s = newSending(0)
		send(1<<40, true)
		send(1<<40, true)
	})
}
