package formats_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/data/formats"
	"convoy/internal/test/datafiles"
)

// BenchmarkDetection times the choice of a reading, up to the first image that is opened. The time for
// each image must not grow with their number.
func BenchmarkDetection(b *testing.B) {
	layouts := map[string]string{ // the text after = is appended to the file
		"classes":      "{pet}/{pet}_{n}.png",
		"many classes": "train/c{few}/{n}.png; test/c{few}/{n}.png",
		"many folders": "batch{few}/{n}.png; labels.csv={n}.png,{pet}\n",
		"many tables":  "batch{few}/{digit}.png; batch{few}/labels.csv={digit}.png,{pet}\n",
		"sidecars":     "part{digit}/{n}.png; part{digit}/{n}.txt={pet}",
		"other tables": "{pet}/{n}.png; logs/run{few}.csv=a,b\n",
	}
	for _, name := range slices.Sorted(maps.Keys(layouts)) {
		for _, n := range []int{2000, 20000} {
			b.Run(fmt.Sprint(name, "/", n), func(b *testing.B) {
				path := packed(b, layouts[name], n)
				for b.Loop() {
					o := dataset.Options{Begin: func(stage string, _ int) func(int) {
						if stage == dataset.StageSizes || stage == dataset.StageDecode {
							b.StopTimer()
						}
						return func(int) {}
					}, Fits: func(dataset.Set, int) error { return nil }}
					_, err := formats.Read(b.Context(), "pets", path, o)
					b.StartTimer()
					if err == nil || !strings.Contains(err.Error(), "no image can be read") { // they are empty
						b.Fatal(err)
					}
				}
				b.ReportMetric(float64(b.Elapsed().Microseconds())/float64(b.N*n), "µs/image")
			})
		}
	}
}

// packed writes a layout of n images into an archive, so that the disk has no part in the time.
func packed(b *testing.B, layout string, n int) string {
	files := petFiles{}
	for i := range n {
		lines := strings.NewReplacer("{n}", fmt.Sprint(i), "{few}", fmt.Sprint(i/10), "{digit}", fmt.Sprint(i%10), "{pet}", []string{"cat", "dog", "ox"}[i%3]).Replace(layout)
		for line := range strings.SplitSeq(lines, "; ") {
			path, text, _ := strings.Cut(line, "=")
			files[path] = append(files[path], text...)
		}
	}
	return filepath.Join(datafiles.Write(b, petFiles{"set.tar": asTar(b, files)}), "set.tar")
}
