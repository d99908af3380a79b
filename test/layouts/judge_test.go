//go:build long

package layouts

import (
	"slices"
	"testing"

	"convoy/data"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
)

// TestJudge gives the judge programs with known faults.
func TestJudge(t *testing.T) {
	plain := Layout{
		classes: []string{"cat", "dog"}, splits: map[string]string{data.Train: "treino", data.Test: "teste"},
		examples: []example{{"a/0.png", data.Train, []string{"cat"}}, {"a/1.png", data.Train, []string{"dog"}}, {"b/2.png", data.Test, []string{"dog"}}},
	}
	suspicious, hard := plain, plain
	suspicious.suspicious, hard.hard = []string{"something"}, []string{"something"}
	disguised, unread := hard, hard
	disguised.disguisedSplits, unread.unread = true, []string{"data.xlsx"}

	set := func(digest, lastSplit string, secondClass int32) Result {
		examples := []Example{{0, data.Train, []int32{0}}, {1, data.Train, []int32{secondClass}}, {2, lastSplit, []int32{1}}}
		return Result{Digest: digest, JobFile: digest, Classes: plain.classes, Examples: examples}
	}
	right, merged, byFolder := set("right", data.Test, 1), set("merged", data.Train, 1), set("by folder", data.Test, 0)
	lost := right
	lost.JobFile = "another"
	const good = `--labels 'it'\''s.csv'`
	warn := func(r Result, offer string) Result {
		r.Questions = []Question{{"perhaps " + offer, []string{offer}}}
		return r
	}
	stop := func(offer string) Result { return warn(Result{Stop: "unclear"}, offer) }
	for _, c := range []struct {
		name         string
		layout       Layout
		first, other Result // without flags, and with any but the good ones
		want         []string
	}{
		{"right", plain, right, right, nil},
		{"suspicious", suspicious, stop(good), merged, nil},
		{"noisy", suspicious, warn(right, good), right, []string{needlessWarning}},
		{"timid", plain, stop(good), right, []string{plainStops}},
		{"plain and wrong", suspicious, byFolder, right, []string{plainMisread}},
		{"asks", hard, stop(good), right, nil},
		{"silent", hard, byFolder, right, []string{misread}},
		{"only warns", hard, warn(byFolder, good), right, []string{misread}},
		{"merges splits", hard, merged, right, []string{mergedSplits}},
		{"merges disguised splits", disguised, merged, right, nil},
		{"gives up", hard, Result{Stop: "no"}, right, []string{noOffer}},
		{"names the workbook", unread, Result{Stop: "data.xlsx is not read"}, right, nil},
		{"hides the workbook", unread, Result{Stop: "no"}, right, []string{unreadUnnamed}},
		{"misleads", hard, stop("--labels none"), merged, []string{noRightOffer}},
		{"does not quote", hard, stop("--labels it's.csv"), right, []string{offerFails, noRightOffer}},
		{"offers an error", hard, stop("--labels none"), Result{Stop: "no"}, []string{offerFails, noRightOffer}},
		{"repeats itself", hard, stop("--labels none"), stop("--labels none"), []string{offerRepeats, noRightOffer}},
		{"forgets", plain, lost, right, []string{notResumed}},
	} {
		t.Run(c.name, func(t *testing.T) {
			needShell(t)
			v := c.layout.Judge(func(r reading.Reading) Result {
				if r.Path == "it's.csv" {
					return right
				} else if r.Path != "" {
					return c.other
				}
				return c.first
			}, func(jobFile string) Result { return Result{Digest: jobFile} })
			if got := lists.Map(v.Faults, func(f Fault) string { return f.Kind }); !slices.Equal(got, c.want) {
				t.Errorf("got %q, want %q", got, c.want)
			}
		})
	}
}
