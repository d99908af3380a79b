package text

import (
	"errors"
	"strconv"
	"strings"
	"time"
)

// This file parses durations, for flags and for conditions.

var units = map[string]time.Duration{"s": time.Second, "min": time.Minute, "h": time.Hour, "d": 24 * time.Hour}

// ParseDuration reads a number with the unit s, min, h or d, or what time.ParseDuration reads. Only 0
// needs no unit: a forgotten one must not turn 30 days into 30 seconds.
func ParseDuration(text string) (time.Duration, error) {
	text = strings.ToLower(strings.TrimSpace(text))
	number := strings.TrimRight(text, "smindh")
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	if span := float64(n * float64(units[text[len(number):]])); err == nil && (n == 0 || span >= 1 && span < 1<<63) {
		return time.Duration(span + 0.5), nil
	}
	if d, err := time.ParseDuration(strings.Replace(text, "min", "m", 1)); err == nil && d >= 0 {
		return d, nil
	}
	return 0, errors.New("want a time with its unit, such as 90s, 5min, 2h or 7d")
}
