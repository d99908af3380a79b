package failpoint

import (
	"context"
	"strings"
	"sync"
	"sync/atomic"
	"time"

	"convoy/internal/system/sleep"
)

// stepHooks has the installed *stepHook as keys.
var stepHooks sync.Map

type stepHook struct {
	jobs string
	call func(context.Context, int)
}

// OnStep lets a test stall jobs. Until remove is called, the workers of this process call f before
// they compute a step of a job whose ID begins with jobs. ctx ends when the worker leaves the job.
func OnStep(jobs string, f func(ctx context.Context, step int)) (remove func()) {
	hook := &stepHook{jobs, f}
	stepHooks.Store(hook, nil)
	return func() { stepHooks.Delete(hook) }
}

// stepDelay is how long a worker waits before each step, in nanoseconds. With
// CONVOY_FAILPOINT=slow:500ms a small job lasts through a long test, and keeps its digest.
var stepDelay atomic.Int64

// armDelay reports whether the value is a stepDelay.
func armDelay(value string) bool {
	text, is := strings.CutPrefix(value, "slow:")
	delay, err := time.ParseDuration(text)
	if !is || err != nil {
		return false
	}
	stepDelay.Store(int64(delay))
	return true
}

// Step waits for stepDelay, and calls the functions that OnStep has installed for the job.
func Step(ctx context.Context, job string, step int) {
	if delay := stepDelay.Load(); delay > 0 {
		sleep.For(ctx, time.Duration(delay))
	}
	for key := range stepHooks.Range {
		if hook := key.(*stepHook); strings.HasPrefix(job, hook.jobs) {
			hook.call(ctx, step)
		}
	}
}
