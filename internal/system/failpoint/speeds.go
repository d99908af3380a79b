package failpoint

import (
	"strings"
	"sync/atomic"
	"time"
)

// A Speed is how long a simulated machine takes for one example: to pass it through the network,
// and to compute its gradient. Benchmarks set it with CONVOY_FAILPOINT=speed:8ms:25ms. It applies only
// to jobs with simulate_compute_ms, in place of that time.
type Speed struct{ Forward, Training time.Duration }

var speed atomic.Pointer[Speed]

// armSpeed reports whether the value is a Speed.
func armSpeed(value string) bool {
	parts := strings.Split(value, ":")
	if len(parts) != 3 || parts[0] != "speed" {
		return false
	}
	forward, wrong := time.ParseDuration(parts[1])
	training, err := time.ParseDuration(parts[2])
	if wrong != nil || err != nil {
		return false
	}
	speed.Store(&Speed{forward, training})
	return true
}

// Speeds returns the Speed that is armed, or the zero value.
func Speeds() Speed {
	if s := speed.Load(); s != nil {
		return *s
	}
	return Speed{}
}
