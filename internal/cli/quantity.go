package cli

import (
	"fmt"
	"math"
	"strconv"
	"strings"
	"unicode"
)

// quantity is a flag with a number and a unit. Only 0 needs no unit: a forgotten one must not
// turn 30 days into 30 seconds.
type quantity struct {
	value *int64
	kind  string
	units []quantityUnit // largest first
}

type quantityUnit struct {
	name string
	size int64
}

func SizeFlag(bytes *int64) quantity {
	return quantity{bytes, "size", []quantityUnit{
		{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1},
	}}
}

// AgeFlag has no unit m, which could mean months.
func AgeFlag(seconds *int64) quantity {
	return quantity{seconds, "age", []quantityUnit{{"d", 24 * 3600}, {"h", 3600}, {"min", 60}, {"s", 1}}}
}

func (q quantity) Type() string { return q.kind }

func (q quantity) String() string {
	for _, u := range q.units {
		if *q.value != 0 && *q.value%u.size == 0 {
			return fmt.Sprint(*q.value/u.size, u.name)
		}
	}
	return "0"
}

func (q quantity) Set(s string) error {
	number := strings.TrimRightFunc(s, unicode.IsLetter)
	n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
	var names []string
	for _, u := range q.units {
		v := math.Round(n * float64(u.size))
		if err == nil && (n == 0 || strings.EqualFold(s[len(number):], u.name) && v >= 1 && v < 1<<62) {
			*q.value = int64(v)
			return nil
		}
		names = append(names, u.name)
	}
	return fmt.Errorf("want 0, or a positive number with one of the units %s", strings.Join(names, ", "))
}
