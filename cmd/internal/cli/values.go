package cli

import (
	"cmp"
	"errors"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode"

	"github.com/spf13/pflag"

	"convoy/internal/cluster/bus"
	"convoy/internal/text"
	"convoy/job"
)

// value is a pflag.Value made of functions.
type value struct {
	kind string
	get  func() string
	set  func(string) error
}

func (v value) Type() string       { return v.kind }
func (v value) String() string     { return v.get() }
func (v value) Set(s string) error { return v.set(s) }

type unit struct {
	name string
	size int64
}

// Largest first.
var (
	sizeUnits = []unit{{"TiB", 1 << 40}, {"TB", 1e12}, {"GiB", 1 << 30}, {"GB", 1e9}, {"MiB", 1 << 20}, {"MB", 1e6}, {"KiB", 1 << 10}, {"kB", 1e3}, {"B", 1}}
	ageUnits  = []unit{{"d", 24 * 3600}, {"h", 3600}, {"min", 60}, {"s", 1}}
)

// exact formats n in the largest unit that divides it.
func exact(n int64, units []unit) string {
	for _, u := range units {
		if n != 0 && n%u.size == 0 {
			return fmt.Sprint(n/u.size, u.name)
		}
	}
	return "0"
}

// SizeFlag is a number of bytes with a unit. Only 0 needs none.
func SizeFlag(bytes *int64) pflag.Value { return sizeFlag(bytes, "") }

// MebibytesFlag is a SizeFlag that reads a number without a unit as MiB.
func MebibytesFlag(bytes *int64) pflag.Value { return sizeFlag(bytes, "MiB") }

func sizeFlag(bytes *int64, implied string) pflag.Value {
	return value{"size", func() string { return exact(*bytes, sizeUnits) }, func(s string) error {
		number := strings.TrimRightFunc(s, unicode.IsLetter)
		n, err := strconv.ParseFloat(strings.TrimSpace(number), 64)
		var names []string
		for _, u := range sizeUnits {
			v := math.Round(n * float64(u.size))
			if err == nil && (n == 0 || strings.EqualFold(cmp.Or(s[len(number):], implied), u.name) && v >= 1 && v < 1<<62) {
				*bytes = int64(v)
				return nil
			}
			names = append(names, u.name)
		}
		return fmt.Errorf("want 0, or a positive number with one of the units %s", strings.Join(names, ", "))
	}}
}

// DurationFlag is a time in the units of package duration.
func DurationFlag(d *time.Duration) pflag.Value {
	return value{"duration", func() string { return cmp.Or(text.If(*d != 0, d.String()), "0") }, func(s string) (err error) {
		*d, err = text.ParseDuration(s)
		return err
	}}
}

// AgeFlag is a DurationFlag in whole seconds, for times that may be months long. So it refuses
// the unit m: 6m must not delete all that is older than six minutes.
func AgeFlag(seconds *int64) pflag.Value {
	return value{"duration", func() string { return exact(*seconds, ageUnits) }, func(s string) error {
		d, err := text.ParseDuration(s)
		switch *seconds = int64(d.Round(time.Second) / time.Second); {
		case err != nil:
			return err
		case d > 0 && strings.HasSuffix(strings.ToLower(strings.TrimSpace(s)), "m"):
			return errors.New("m could mean minutes or months: write minutes as 5min, and months in days, as 180d")
		case d > 0 && *seconds == 0:
			return errors.New("want 0, or at least 1s")
		}
		return nil
	}}
}

// Algorithm is the --algorithm flag.
type Algorithm string

func (a *Algorithm) String() string { return string(*a) }
func (a *Algorithm) Type() string   { return "name" }
func (a *Algorithm) Set(s string) error {
	if s != "auto" && s != "direct" {
		return errors.New("want auto or direct")
	}
	*a = Algorithm(s)
	return nil
}
func (a *Algorithm) Direct() bool { return *a == "direct" }

// JobPrecision is a --precision flag that takes the values of the job key.
func JobPrecision(p *string) pflag.Value {
	return precisionFlag(p, "", job.PrecisionInt16, job.PrecisionMixed)
}

// TrainingPrecision is a --precision flag that takes fp32 or mixed.
func TrainingPrecision(p *string) pflag.Value {
	return precisionFlag(p, "mixed is the precision that trains in 16-bit integers", job.PrecisionMixed)
}

// InferencePrecision is a --precision flag that takes fp32 or int16.
func InferencePrecision(p *string) pflag.Value {
	return precisionFlag(p, "int16 computes as a job in mixed precision does", job.PrecisionInt16)
}

// precisionFlag takes fp32 and some words for integers. hint is for the word that only other commands take.
func precisionFlag(p *string, hint string, integers ...string) pflag.Value {
	return value{"name", func() string { return *p }, func(s string) error {
		if s != job.PrecisionFloat32 && !slices.Contains(integers, s) {
			known := s == job.PrecisionInt16 || s == job.PrecisionMixed
			return fmt.Errorf("want fp32 or %s%s", strings.Join(integers, " or "), text.If(known, "; "+hint))
		}
		*p = s
		return nil
	}}
}

// URLs is the value of a flag that lists NATS servers. It accepts any text, because pflag's
// error would repeat the value with its password. bus.Dial reports errors without it.
type URLs struct {
	List  []string
	given bool // List is not the default any more
}

// Set adds servers. The first call replaces the default.
func (u *URLs) Set(text string) error {
	if !u.given {
		u.List, u.given = nil, true
	}
	for address := range strings.SplitSeq(text, ",") {
		if address = strings.TrimSpace(address); address != "" {
			u.List = append(u.List, address)
		}
	}
	return nil
}

// String lists the servers without users and passwords.
func (u *URLs) String() string { return bus.RedactURLs(u.List) }

// Type returns the name of the value in the help text.
func (u *URLs) Type() string { return "URLs" }
