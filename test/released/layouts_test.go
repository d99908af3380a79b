//go:build released

package released

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/internal/job/reading"
	"convoy/test/layouts"
)

var sample = layouts.SampleFlags(200)

// rareSeeds have structures that the first seeds lack, and that only some releases read correctly.
var rareSeeds = []int{1099, 3654, 4210, 4357, 4575, 4889}

// overruled has the seeds whose classes release 3 reads correctly, and later releases take for storage,
// because they have names such as camera and drive. These are right if the table beside them has the labels.
var overruled = []int{4357, 4889}

// TestLayouts gives generated data sets to the releases that read tables. What one of them reads
// correctly, this checkout must read with the same digest and no further flag. Since release 4 that
// includes the flags that a release has offered, and every set that a run has recorded.
//
// One case allows a question instead. Release 4 takes folders with dates beside a table for storage,
// and release 3 for classes. Each is right about some sets, and the plain ones win. For the overruled
// seeds the newer reading stands, with a warning that offers the older one.
func TestLayouts(t *testing.T) {
	t.Parallel()
	sample.Also = rareSeeds
	var readers []*reader
	for _, old := range releases {
		if old.number >= 3 {
			readers = append(readers, newReader(t, old))
		}
	}
	sample.Each(t, func(l *layouts.Layout, root string, report *layouts.Report) {
		unflagged := layouts.Read(t.Context(), root, reading.Reading{})
		report.Count(l, "this checkout: "+l.Outcome(unflagged))
		for _, old := range readers {
			same := func(what string, before *layouts.Attempt, now layouts.Result) {
				if now.Digest != before.Digest {
					report.Fail(l, layouts.Fault{
						Kind:   fmt.Sprintf("%s %s, and this checkout: %s", old, what, l.Outcome(now)),
						Detail: fmt.Sprintf("with `%s`, the release: %s\nthis checkout: %s", before.Flags, l.Describe(before.Result), l.Describe(now)),
					})
				}
			}
			first, right := old.follow(l, root)
			report.Count(l, old.String()+": "+outcomeOf(l, first.Result))
			switch {
			case right != nil && l.Asks() && asksInstead(layouts.Read(t.Context(), root, right.Flags), right.Result):
				report.Count(l, old.String()+": right, and this checkout must ask")
			case right == first && old.number == 3 && l.Words == layouts.Real && slices.Contains(overruled, l.Seed):
				newer, _ := readers[1].follow(l, root)
				same("is overruled by "+readers[1].String(), newer, unflagged)
				same("is right, which a warning must offer", first, offered(t, root, first.Digest))
			case right == first:
				same("is right without flags", first, unflagged)
			case right != nil:
				same("is right with the flags that it offers", right, layouts.Read(t.Context(), root, right.Flags))
			}
			if old.number < 4 {
				continue
			}
			if right != nil {
				same("has recorded the right set", right, layouts.Resume(t.Context(), right.JobFile))
			} else if first.Stop == "" {
				same("has recorded a misread set", first, layouts.Resume(t.Context(), first.JobFile))
			}
		}
	})
}

// asksInstead reports whether this checkout stops or warns where it does not give a release's set.
func asksInstead(now, before layouts.Result) bool {
	return now.Digest != before.Digest && now.Questions != nil
}

// offered returns the set with a digest if one offer of this checkout leads to it, and else a stop.
func offered(t *testing.T, root, digest string) layouts.Result {
	for a := range layouts.Attempts(func(flags reading.Reading) layouts.Result { return layouts.Read(t.Context(), root, flags) }) {
		if a.Steps > 1 {
			break
		} else if a.Steps == 1 && a.Digest == digest {
			return a.Result
		}
	}
	return layouts.Result{Stop: "no offer gives the release's set"}
}

// follow returns the release's result without flags, and the first right one to which its offers
// lead, or nil.
func (r *reader) follow(l *layouts.Layout, root string) (first, right *layouts.Attempt) {
	sum := l.Sum()
	for a := range layouts.Attempts(func(flags reading.Reading) layouts.Result { return r.read(sum, root, flags) }) {
		if first == nil {
			first = a
		}
		if l.Right(a.Result) {
			return first, a
		}
	}
	return first, nil
}

// outcomeOf also counts the notes of releases 3 and 4, which have no warnings.
func outcomeOf(l *layouts.Layout, r layouts.Result) string {
	outcome := l.Outcome(r)
	if outcome == "misread" && slices.ContainsFunc(r.Notes, flagName.MatchString) {
		return "misread, a note names a flag"
	}
	return outcome
}

var flagName = regexp.MustCompile(`--[a-z]`)

// offersIn returns the lines of flags in a release's error.
func offersIn(stop string) (offers []string) {
	for line := range strings.Lines(stop) {
		if strings.HasPrefix(line, "    --") {
			offers = append(offers, strings.TrimSpace(line))
		}
	}
	return offers
}
