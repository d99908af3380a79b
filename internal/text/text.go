// Package text writes numbers and times as the command line shows them.
// A value that does not exist is "". It also parses durations, and suggests words for typing errors.
package text

import (
	"encoding/hex"
	"fmt"
	"math"
	"strconv"
	"strings"
	"time"
)

// If returns value if it exists, and otherwise "".
func If(exists bool, value string) string {
	if !exists {
		return ""
	}
	return value
}

// Of returns a count with its total: 3/10.
func Of[N uint32 | uint64](n, total N) string { return fmt.Sprintf("%d/%d", n, total) }

// Loss returns a loss in at most nine characters, also that of a job that diverges.
func Loss(loss float64) string {
	if math.Abs(loss) >= 9999.5 {
		return fmt.Sprintf("%.2e", loss)
	}
	return fmt.Sprintf("%.4f", loss)
}

func Percent(share float64) string { return fmt.Sprintf("%.2f %%", 100*share) }

func Rate(perSecond float64) string {
	if perSecond <= 0 {
		return ""
	}
	return fmt.Sprintf("%.0f", perSecond)
}

// At returns a digest with the step of its state.
func At(digest string, step uint64) string {
	return If(digest != "", fmt.Sprintf("%s (state %d)", digest, step))
}

// Span returns a half-open range by its first and last number.
func Span(low, high uint32) string {
	return If(low != high, fmt.Sprintf("%d-%d", low, high-1))
}

// Short shortens a digest for a table.
func Short(digest string) string {
	if b, err := hex.DecodeString(digest); err != nil || len(b) < 6 {
		return digest
	}
	return digest[:12]
}

// Local returns a time in this machine's time zone.
func Local(unixNanos int64) string {
	return If(unixNanos != 0, time.Unix(0, unixNanos).Format("2006-01-02 15:04:05"))
}

// Instant returns a time in RFC 3339 and UTC.
func Instant(unixNanos int64) string {
	return If(unixNanos != 0, time.Unix(0, unixNanos).UTC().Format(time.RFC3339Nano))
}

// Grouped writes n with commas between groups of three digits, and 0 as "".
func Grouped(n int) string {
	if n == 0 {
		return ""
	}
	digits := strconv.Itoa(n)
	var b strings.Builder
	for i, d := range digits {
		if i > 0 && (len(digits)-i)%3 == 0 {
			b.WriteByte(',')
		}
		b.WriteRune(d)
	}
	return b.String()
}

// Roughly returns a time in its two largest units.
func Roughly(d time.Duration) string {
	switch {
	case d >= time.Hour:
		return fmt.Sprintf("%dh%02dm", int(d.Hours()), int(d.Minutes())%60)
	case d >= time.Minute:
		return fmt.Sprintf("%dm%02ds", int(d.Minutes()), int(d.Seconds())%60)
	default:
		return fmt.Sprintf("%ds", max(1, int(d.Seconds()+0.5)))
	}
}

// Significant writes a measurement with three significant digits and no exponent. It keeps all
// digits before the point, and at most two after it.
func Significant(x float64) string {
	decimals := 2
	for limit := 10.0; decimals > 0 && x >= limit; limit *= 10 {
		decimals--
	}
	return strconv.FormatFloat(x, 'f', decimals, 64)
}

// NumberOf returns n with a noun in the singular or the plural.
func NumberOf(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprint(n, " ", noun)
}
