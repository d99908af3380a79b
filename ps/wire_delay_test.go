package ps_test

import (
	"math/rand/v2"
	"testing"
	"time"

	"convoy/ps/wire"
)

// The limits that wire.QueueDelayMeter and wire.PeakQueueDelay promise.
const (
	maxDelay   = 30 * time.Second // a longer delay means another clock
	delayLasts = 15 * time.Second // after this time a delay counts half
	drift      = 1000             // two clocks differ in speed by at most one part in 1,000
)

// receiver is a process with a Clock for one sender.
type receiver struct {
	out   wire.Outbox
	clock wire.QueueDelayMeter
}

// waited ticks until now, and then takes a message.
func (r *receiver) waited(now, sent time.Duration) time.Duration {
	for r.out.Now < now {
		r.out.BeginEvent(min(now, r.out.Now+wire.TickInterval))
	}
	return r.clock.Measure(&r.out, uint64(sent))
}

// The measurement depends neither on the offset of the clocks nor on a drift of 100 ppm.
func TestClockMeasuresQueues(t *testing.T) {
	for seed := range uint64(20) {
		random := rand.New(rand.NewPCG(seed, 0))
		upTo := func(d time.Duration) time.Duration { return time.Duration(random.Int64N(int64(d))) }
		var r receiver
		here, there, second := upTo(time.Minute), 1+upTo(time.Minute), time.Second+upTo(200*time.Microsecond)-100*time.Microsecond
		for i := range time.Duration(200) {
			queue := i % 2 * upTo(time.Second/2)
			if got := r.waited(here+i*time.Second+queue, there+i*second); (got - queue).Abs() > 2*time.Second/drift {
				t.Fatalf("seed %d: message %d waited %v, want %v", seed, i, got, queue)
			}
		}
	}
}

func TestClockIgnoresWhatIsNoQueue(t *testing.T) {
	const first = 20 * time.Second
	for name, waited := range map[string]func(r *receiver) time.Duration{
		"a repeated hello": func(r *receiver) time.Duration { return r.waited(first+time.Second, first) },
		"no time":          func(r *receiver) time.Duration { return r.waited(first+time.Second, 0) },
		"another clock":    func(r *receiver) time.Duration { return r.waited(first+2*maxDelay, first+1) },
		"a pause of the receiver": func(r *receiver) time.Duration {
			r.out.BeginEvent(first + time.Second)
			return r.waited(r.out.Now, first+1)
		},
	} {
		var r receiver
		r.waited(first, first)
		if got := waited(&r); got != 0 {
			t.Errorf("%s counts as a wait of %v", name, got)
		}
	}
}

func TestDelayRisesAtOnceAndFades(t *testing.T) {
	var d wire.PeakQueueDelay
	for _, s := range []struct{ now, waited, margin time.Duration }{
		{0, 0, 0},
		{0, 400, 800},
		{delayLasts - 1, 10, 800},
		{delayLasts, 10, 400},
		{2 * delayLasts, 10, 200},
		{2 * delayLasts, 150, 300},
		{1000 * delayLasts, 0, 0},
	} {
		d.Observe(s.now, s.waited)
		if got := d.TimeoutMargin(s.now); got != s.margin {
			t.Errorf("%+v: margin %v", s, got)
		}
	}
}
