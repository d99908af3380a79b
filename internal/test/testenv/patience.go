package testenv

import (
	"context"
	"fmt"
	"testing"
	"time"
)

// This file bounds how long a test waits by what moves. A test on a slow machine
// takes its time, and one that hangs fails soon.

// PatienceLimit is how long nothing may move.
const PatienceLimit = 2 * time.Minute

// PatientContext returns a context that ends once moved has not been called for Limit, and with
// the test. context.Cause then says what happened.
func PatientContext(t testing.TB) (ctx context.Context, moved func()) {
	ctx, cancel := context.WithCancelCause(context.Background())
	timer := time.AfterFunc(PatienceLimit, func() { cancel(fmt.Errorf("nothing has moved for %v", PatienceLimit)) })
	t.Cleanup(func() {
		timer.Stop()
		cancel(nil)
	})
	return ctx, func() { timer.Reset(PatienceLimit) }
}
