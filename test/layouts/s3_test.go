//go:build long

package layouts

import (
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"convoy/internal/job/reading"
	"convoy/internal/test/s3test"
)

// TestLayoutsInS3: a copy in S3 gives the folder's set, notes, warnings and stops, whatever the answers.
func TestLayoutsInS3(t *testing.T) {
	tenth := func(seeds int) int { return (seeds + 9) / 10 }
	for seed := tenth(sample.First); seed < tenth(sample.First+sample.Count); seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			dir := t.TempDir()
			root := Generate(seed, Real).Write(dir)
			top := s3test.Start(t).PutFolder("copy", dir)
			address := top + filepath.ToSlash(strings.TrimPrefix(root, dir))
			var r reading.Reading
			for range mostSteps {
				local := Read(t.Context(), root, r)
				want := strings.ReplaceAll(shown(t, local), filepath.ToSlash(dir), top)
				if got := shown(t, Read(t.Context(), address, r)); got != want {
					t.Fatalf("with %s, S3 gives\n%s\nand the folder\n%s", r, got, want)
				}
				if local.Questions == nil || len(local.Questions[0].Offers) == 0 {
					return
				}
				added, err := flagsOf(local.Questions[0].Offers[0])
				if err != nil {
					t.Skip(err) // TestLayouts reports it
				}
				r = r.With(added)
			}
		})
	}
}

// shown returns what a user sees of a set, and of a run that resumes with it.
func shown(t *testing.T, r Result) string {
	if r.Stop != "" {
		return filepath.ToSlash(r.Stop)
	}
	again := Resume(t.Context(), r.JobFile)
	if again.Digest != r.Digest {
		t.Errorf("the job file does not open the set again: %s\n%s", again.Stop, r.JobFile)
	}
	return filepath.ToSlash(fmt.Sprint(r.Digest, r.LabelsFrom, r.Notes, r.Questions))
}
