package internal_test

import (
	"context"
	"testing"
	"testing/synctest"
	"time"

	"convoy/internal/test/testenv"
)

func TestPatienceContext(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		ctx, moved := testenv.PatientContext(t)
		for range 10 {
			time.Sleep(testenv.PatienceLimit - time.Second)
			moved()
		}
		if ctx.Err() != nil {
			t.Errorf("it ended while something moved: %v", context.Cause(ctx))
		}
		begun := time.Now()
		<-ctx.Done()
		if took := time.Since(begun); took != testenv.PatienceLimit || context.Cause(ctx).Error() != "nothing has moved for 2m0s" {
			t.Errorf("it ended after %v: %v", took, context.Cause(ctx))
		}
	})
}
