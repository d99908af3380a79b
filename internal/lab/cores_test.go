//go:build long

package lab

import (
	"runtime"
	"strings"
	"testing"
	"time"
)

func lenet(threads ...int) CoresOptions {
	return CoresOptions{Step: StepOptions{Model: "lenet", Batch: 64, MicroBatches: 4, Time: time.Millisecond}, Threads: threads}
}

func TestMeasureMarksWhatItCannotMeasure(t *testing.T) {
	beyond := runtime.GOMAXPROCS(0) + 1
	r, err := Cores(t.Context(), lenet(1, beyond))
	if err != nil || len(r.Curves) != 2 {
		t.Fatalf("%+v, %v: want a curve for training and for prediction", r, err)
	}
	for _, c := range r.Curves {
		one, many := c.Points[0], c.Points[1]
		if one.Measured == nil || many.Measured != nil || one.Estimated.Barriers != 0 || many.Estimated.Barriers == 0 || many.Estimated.Busy > float64(beyond) {
			t.Errorf("%s: %+v and %+v", c.Work, one, many)
		}
	}
}

func TestCoresCheck(t *testing.T) {
	only := lenet(2)
	only.Only = "both"
	for want, o := range map[string]CoresOptions{"ascending": lenet(4, 2), "1 to 1024": lenet(0), "training or prediction": only, "at least one": lenet()} {
		if err := o.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%+v: %v, want %q", o, err, want)
		}
	}
}
