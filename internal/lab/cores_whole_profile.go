package lab

import (
	"bytes"
	"cmp"
	"compress/gzip"
	"io"
	"runtime/pprof"
	"slices"
	"strings"
	"time"

	"google.golang.org/protobuf/encoding/protowire"

	"convoy/internal/numeric/threads"
)

// A SerialPart is the CPU time of a function outside all tasks, by samples of 10 ms.
type SerialPart struct {
	Name    string  `json:"name"`
	Seconds float64 `json:"seconds"`
}

// namedSerialParts is how many a WholePoint has.
const namedSerialParts = 12

// A profile is Go's CPU profile. It only names the serial parts: the estimate does not depend on it.
type profile struct{ zipped bytes.Buffer }

func startProfile() (*profile, error) {
	p := new(profile)
	return p, pprof.StartCPUProfile(&p.zipped)
}

// stop ends the profile, and returns the largest serial parts.
func (p *profile) stop() []SerialPart {
	pprof.StopCPUProfile()
	times := map[string]time.Duration{}
	p.each(func(stack []string, spent time.Duration) {
		if !slices.ContainsFunc(stack, inTask) {
			times[partOf(stack)] += spent
		}
	})
	parts := []SerialPart{}
	for name, spent := range times {
		parts = append(parts, SerialPart{name, spent.Seconds()})
	}
	slices.SortFunc(parts, func(a, b SerialPart) int {
		return cmp.Or(cmp.Compare(b.Seconds, a.Seconds), cmp.Compare(a.Name, b.Name))
	})
	return parts[:min(len(parts), namedSerialParts)]
}

// inTask reports whether a function is one through which a timed pool calls its tasks. A profile
// keeps only the inner part of a deep stack, so the outermost would not do.
func inTask(function string) bool {
	return strings.Contains(function, "/threads.(*trace).") || strings.Contains(function, "/threads.(*simulation).")
}

// partOf names a stack, which begins with the innermost function, by its innermost function of this
// program, and by the caller from another package. A library's goroutine has its first function's name.
func partOf(stack []string) string {
	name, inner := "", ""
	for _, function := range stack {
		short := threads.ShortName(function)
		switch pkg, _, _ := strings.Cut(short, "."); {
		case !strings.HasPrefix(function, "convoy/"):
		case name == "":
			name, inner = short, pkg
		case pkg != inner:
			return name + " in " + short
		}
	}
	if name == "" && len(stack) > 0 {
		return threads.ShortName(stack[len(stack)-1])
	}
	return name
}

// These are the fields of github.com/google/pprof/proto/profile.proto that say which functions a sample has.
const (
	profileSample, profileLocation, profileFunction, profileString = 2, 4, 5, 6

	sampleLocations, sampleValues = 1, 2
	locationID, locationLine      = 1, 4
	lineFunction                  = 1
	functionID, functionName      = 1, 2
)

// each calls see with the functions of each sample, from the innermost on.
func (p *profile) each(see func(stack []string, spent time.Duration)) {
	var all message
	if r, err := gzip.NewReader(&p.zipped); err == nil { // the runtime has just written it
		all, _ = io.ReadAll(r)
	}
	texts, functions, locations := all.fields(profileString), map[uint64]string{}, map[uint64][]string{}
	for _, f := range all.fields(profileFunction) {
		functions[f.number(functionID)] = string(texts[f.number(functionName)])
	}
	for _, l := range all.fields(profileLocation) {
		for _, line := range l.fields(locationLine) { // several if functions are inlined
			locations[l.number(locationID)] = append(locations[l.number(locationID)], functions[line.number(lineFunction)])
		}
	}
	for _, s := range all.fields(profileSample) {
		var stack []string
		for _, id := range s.numbers(sampleLocations) {
			stack = append(stack, locations[id]...)
		}
		see(stack, time.Duration(s.number(sampleValues))) // a count, and last the nanoseconds
	}
}

// A message is an encoded protocol buffer.
type message []byte

// fields returns the bytes of each value of a field.
func (m message) fields(field protowire.Number) (values []message) {
	for {
		number, kind, size := protowire.ConsumeField(m)
		if size < 0 {
			return values
		}
		value := m[protowire.SizeTag(number):size]
		if kind == protowire.BytesType {
			value, _ = protowire.ConsumeBytes(value)
		}
		m = m[size:]
		if number == field {
			values = append(values, value)
		}
	}
}

// numbers returns the values of a field of integers, packed or not.
func (m message) numbers(field protowire.Number) (numbers []uint64) {
	for _, b := range m.fields(field) {
		for v, size := protowire.ConsumeVarint(b); size > 0; v, size = protowire.ConsumeVarint(b) {
			numbers, b = append(numbers, v), b[size:]
		}
	}
	return numbers
}

// number returns the last value of a field of integers, or 0.
func (m message) number(field protowire.Number) (last uint64) {
	for _, last = range m.numbers(field) {
	}
	return last
}
