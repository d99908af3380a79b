package budget

import (
	"context"
	"errors"
	"io"
	"net"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"go.uber.org/zap"
)

// testPeer is a peer whose far end shows whether the budget has closed the connection.
type testPeer struct {
	*Peer
	far net.Conn
}

func addPeer(b *Budget) testPeer {
	near, far := net.Pipe()
	return testPeer{b.AddPeer("test", near, zap.NewNop()), far}
}

func (p testPeer) isDisconnected() bool {
	synctest.Wait()
	return errors.Is(p.far.SetDeadline(time.Time{}), io.ErrClosedPipe)
}

func TestThePeerThatIsFurthestBehindIsDisconnected(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(1000)
		healthy, frozen := addPeer(b), addPeer(b)
		frozen.Charge(900)
		healthy.Charge(100)
		if frozen.isDisconnected() {
			t.Fatal("a peer is disconnected although all fits")
		}
		healthy.Charge(1)
		if !frozen.isDisconnected() || healthy.isDisconnected() {
			t.Error("the wrong peers are disconnected")
		}
		frozen.Charge(-900) // its writer ends later
		if got, want := b.Usage(), (Usage{101, 1000, 1}); got != want {
			t.Errorf("usage %v, want %v", got, want)
		}
	})
}

func TestStalledPeersAreDisconnectedOnlyWhenMemoryIsShort(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(1000)
		stalled, pinging, slow, idle := addPeer(b), addPeer(b), addPeer(b), addPeer(b)
		for _, p := range []testPeer{stalled, pinging, slow} {
			p.BeginWait()
		}
		for range 60 {
			time.Sleep(time.Second)
			pinging.Moved(20)
			slow.Moved(ProgressBytes / 4)
		}
		if err := b.Requests.NewReservation().Grow(250); err != nil || stalled.isDisconnected() {
			t.Fatalf("with enough memory: %v, disconnected: %t", err, stalled.isDisconnected())
		}
		if err := b.Requests.NewReservation().Grow(1); !errors.Is(err, ErrFull) {
			t.Fatalf("beyond the pool: %v", err)
		}
		got := []bool{stalled.isDisconnected(), pinging.isDisconnected(), slow.isDisconnected(), idle.isDisconnected()}
		if want := []bool{true, true, false, false}; !slices.Equal(got, want) {
			t.Errorf("disconnected: %v, want %v", got, want)
		}
	})
}

func TestUrgentRequestsGoFirstAndTheOthersFromBothEnds(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		pool := New(1000).Transfers
		held, err := pool.Reserve(t.Context(), 2000, false) // alone, it may exceed the pool
		if err != nil {
			t.Fatal(err)
		}
		served := make(chan int, 5)
		for i := range cap(served) {
			go func() {
				r, err := pool.Reserve(t.Context(), 300, i == 2)
				if err != nil {
					t.Error(err)
				}
				served <- i
				r.Release()
			}()
			synctest.Wait()
		}
		held.Release()
		if got := []int{<-served, <-served, <-served, <-served, <-served}; !slices.Equal(got, []int{2, 4, 0, 3, 1}) {
			t.Errorf("served in the order %v", got)
		}
	})
}

func TestARequestThatWaitsInVainHoldsNothing(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		b := New(1000)
		held, _ := b.Transfers.Reserve(t.Context(), 500, false)
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		if _, err := b.Transfers.Reserve(ctx, 1, false); !errors.Is(err, context.DeadlineExceeded) {
			t.Errorf("with a deadline: %v", err)
		}
		if _, err := b.Transfers.Reserve(t.Context(), 1, true); !errors.Is(err, ErrFull) {
			t.Errorf("without a deadline: %v", err)
		}
		if held.Release(); b.Usage().UsedBytes != 0 {
			t.Errorf("%d bytes stay in use", b.Usage().UsedBytes)
		}
	})
}

func TestTheLimitIsHalfOfTheFreeMemory(t *testing.T) {
	const total, job, tolerance = 256 << 20, 64 << 20, 4 << 20
	state := make([]byte, job)
	for _, c := range []struct{ total, buffers, want int64 }{
		{total, 0, (total - unmeasuredBytes - job) / 2},
		{total, job, (total - unmeasuredBytes) / 2}, // the budget's own buffers do not shrink it
		{job, 0, job / minLimitDivisor},
	} {
		runtime.GC()
		if got := (&freeMemoryLimit{totalBytes: c.total}).limitFor(c.buffers); got > c.want || got < c.want-tolerance {
			t.Errorf("%+v: the limit is %d", c, got)
		}
	}
	runtime.KeepAlive(state)
}
