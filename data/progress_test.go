package data

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"convoy/internal/test/datafiles"
)

// TestProgress: every stage of an import and of a check counts up to its total.
func TestProgress(t *testing.T) {
	var stages []Stage
	last := map[Stage][2]int64{}
	p := ProgressFunc(func(stage Stage, done, total int64) {
		if done < last[stage][0] {
			t.Errorf("%s goes back from %d to %d", stage, last[stage][0], done)
		}
		stages, last[stage] = append(stages, stage), [2]int64{done, total}
	})
	to := filepath.Join(t.TempDir(), "set")
	if _, err := ImportFiles(t.Context(), "pets", datafiles.Write(t, datafiles.TwoClasses(t)), to, Options{Progress: p}); err != nil {
		t.Fatal(err)
	}
	if _, err := VerifyWith(t.Context(), to, p, func(_ int, _ Shard, err error) { t.Error(err) }); err != nil {
		t.Fatal(err)
	}
	if stages, want := slices.Compact(stages), []Stage{StageList, StageSizes, StageDecode, StageShard, StageCheck}; !slices.Equal(stages, want) {
		t.Errorf("stages %q, want %q", stages, want)
	}
	// The listing counts 6 images, 6 folders and a README.
	want := map[Stage][2]int64{StageList: {13, 0}, StageSizes: {6, 6}, StageDecode: {6, 6}, StageShard: {6, 6}, StageCheck: {2, 2}}
	if !maps.Equal(last, want) {
		t.Errorf("last counts %v, want %v", last, want)
	}
}
