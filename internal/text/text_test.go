package text

import (
	"math"
	"testing"
	"time"
)

func TestLossStaysShort(t *testing.T) {
	for loss, want := range map[float64]string{0: "0.0000", 2.30258: "2.3026", 9999.25: "9999.2500", 9999.99999: "1.00e+04", 4.57e29: "4.57e+29", math.Inf(1): "+Inf"} {
		if got := Loss(loss); got != want {
			t.Errorf("Loss(%v) = %s, want %s", loss, got, want)
		}
	}
}

func TestRoughly(t *testing.T) {
	for d, want := range map[time.Duration]string{
		10 * time.Millisecond:        "1s",
		59 * time.Second:             "59s",
		61 * time.Second:             "1m01s",
		3*time.Hour + 59*time.Minute: "3h59m",
	} {
		if got := Roughly(d); got != want {
			t.Errorf("Roughly(%v) = %s, want %s", d, got, want)
		}
	}
}
