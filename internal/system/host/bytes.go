package host

import (
	"math"
	"strconv"
)

// Bytes formats a size for display, with three significant digits: 615 B, 1.06 MiB, 431 MiB.
func Bytes(n int64) string { return bytesIn(n, 3) }

// BytesApart formats a need and a limit with as many digits as it takes to tell them apart.
func BytesApart(a, b int64) (string, string) {
	digits := 3
	for a != b && digits < 17 && bytesIn(a, digits) == bytesIn(b, digits) {
		digits++
	}
	return bytesIn(a, digits), bytesIn(b, digits)
}

func bytesIn(n int64, digits int) string {
	value, units := float64(n), []string{"B", "KiB", "MiB", "GiB", "TiB", "PiB", "EiB"}
	for math.Abs(value) >= 1024 {
		value, units = value/1024, units[1:]
	}
	scale := math.Pow10(max(0, digits-len(strconv.Itoa(int(math.Abs(value))))))
	return strconv.FormatFloat(math.Round(value*scale)/scale, 'f', -1, 64) + " " + units[0]
}
