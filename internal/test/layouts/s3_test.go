package layouts

import (
	"errors"
	"fmt"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"convoy/internal/jobs/reading"
	"convoy/internal/test/s3test"
	"convoy/internal/text/printable"
)

// TestLayoutsInS3: a copy in S3 gives the folder's set, notes and questions, whatever the answers.
func TestLayoutsInS3(t *testing.T) {
	for seed := *first; seed < *first+*count/10; seed++ {
		t.Run(strconv.Itoa(seed), func(t *testing.T) {
			dir := t.TempDir()
			root := generate(uint64(seed)).write(dir)
			top := s3test.Start(t).PutFolder("copy", dir)
			address := top + filepath.ToSlash(strings.TrimPrefix(root, dir))
			for readings := []reading.Reading{{}}; len(readings) > 0; readings = readings[1:] {
				want, doubt := outcome(t, root, readings[0])
				got, _ := outcome(t, address, readings[0])
				if want = strings.ReplaceAll(filepath.ToSlash(want), filepath.ToSlash(dir), top); filepath.ToSlash(got) != want {
					t.Fatalf("with %s, S3 gives\n%s\nand the folder\n%s", readings[0], got, want)
				}
				if doubt != nil {
					readings = append(readings, readings[0].With(doubt.Choices[0].Add))
				}
			}
		})
	}
}

// outcome returns what a user sees of a set.
func outcome(t *testing.T, root string, r reading.Reading) (string, *reading.Doubt) {
	set, f, err := open(t.Context(), root, r)
	if err != nil {
		doubt, _ := errors.AsType[*reading.Doubt](err)
		return printable.Error(err), doubt
	}
	if err := errors.Join(set.Close(), resume(t.Context(), f, set.Manifest)); err != nil {
		t.Errorf("with %s, the job file does not open %s again: %v", r, root, err)
	}
	return fmt.Sprint(set.Manifest.Digest(), set.LabelsFrom, set.Notes, f.Data.Dir), nil
}
