package failpoint

import (
	"context"
	"strings"
	"sync"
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

// Step calls the functions that OnStep has installed for the job.
func Step(ctx context.Context, job string, step int) {
	for key := range stepHooks.Range {
		if hook := key.(*stepHook); strings.HasPrefix(job, hook.jobs) {
			hook.call(ctx, step)
		}
	}
}
