package failpoint

import (
	"errors"
	"fmt"
	"strings"
	"sync/atomic"
	"time"

	"convoy/internal/system/bounded"
)

// A Speed is how long a simulated machine takes for one example: to pass it through the network,
// and to compute its gradient. Benchmarks set it with CONVOY_FAILPOINT=speed:8ms:25ms. It applies only
// to jobs with simulate_compute_ms, in place of that time. A third time is that of a job's teacher.
//
// With CONVOY_FAILPOINT=speed-file:PATH the times are in a file, so that they can change under a job.
type Speed struct{ Forward, Training, Teacher time.Duration }

var (
	speed     atomic.Pointer[Speed]
	speedFile atomic.Pointer[string]
)

const speedPrefix, speedFilePrefix = "speed:", "speed-file:"

var errSpeed = errors.New("want the times of an example's forward pass and of its training, such as 8ms:25ms")

// Set reads two or three times with colons between them.
func (s *Speed) Set(text string) error {
	parts := strings.Split(text, ":")
	if len(parts) < 2 || len(parts) > 3 {
		return errSpeed
	}
	var times [3]time.Duration
	for i, part := range parts {
		var err error
		if times[i], err = time.ParseDuration(part); err != nil {
			return errSpeed
		}
	}
	*s = Speed{times[0], times[1], times[2]}
	return nil
}

// String writes the Speed as Set reads it.
func (s Speed) String() string { return fmt.Sprintf("%v:%v:%v", s.Forward, s.Training, s.Teacher) }

// Value returns the value of Variable that arms the Speed.
func (s Speed) Value() string { return speedPrefix + s.String() }

// SpeedFile returns the value of Variable that arms the Speed in a file.
func SpeedFile(path string) string { return speedFilePrefix + path }

// armSpeed reports whether the value is a Speed, or names a file with one.
func armSpeed(value string) bool {
	if path, is := strings.CutPrefix(value, speedFilePrefix); is && readSpeed(path) {
		speedFile.Store(&path)
		return true
	}
	text, is := strings.CutPrefix(value, speedPrefix)
	return is && storeSpeed(text)
}

func readSpeed(path string) bool {
	text, err := bounded.ReadFile(path, bounded.Small)
	return err == nil && storeSpeed(strings.TrimSpace(string(text)))
}

func storeSpeed(text string) bool {
	var s Speed
	if s.Set(text) != nil {
		return false
	}
	speed.Store(&s)
	return true
}

// Speeds returns the Speed that is armed, or the zero value.
func Speeds() Speed {
	if path := speedFile.Load(); path != nil {
		readSpeed(*path) // the last Speed stays while the file is being rewritten
	}
	if s := speed.Load(); s != nil {
		return *s
	}
	return Speed{}
}
