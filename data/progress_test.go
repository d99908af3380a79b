package data

import (
	"maps"
	"path/filepath"
	"slices"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
)

// TestProgress: every stage of an import and of a check counts up to its total.
func TestProgress(t *testing.T) {
	var stages []core.Stage
	last := map[core.Stage][2]int64{}
	p := core.ProgressFunc(func(stage core.Stage, done, total int64) {
		if done < last[stage][0] {
			t.Errorf("%s goes back from %d to %d", stage, last[stage][0], done)
		}
		stages, last[stage] = append(stages, stage), [2]int64{done, total}
	})
	to := filepath.Join(t.TempDir(), "set")
	if _, err := ImportFiles(t.Context(), "pets", datafiles.Write(t, datafiles.TwoClasses(t)), to, Options{Progress: p}); err != nil {
		t.Fatal(err)
	}
	if _, err := Verify(t.Context(), to, p, func(_ int, _ Shard, err error) { t.Error(err) }); err != nil {
		t.Fatal(err)
	}
	if stages, want := slices.Compact(stages), []core.Stage{core.StageList, core.StageSizes, core.StageDecode, core.StageCopies, core.StageShard, core.StageCheck}; !slices.Equal(stages, want) {
		t.Errorf("stages %q, want %q", stages, want)
	}
	// The listing counts 6 images, 6 folders and a README.
	want := map[core.Stage][2]int64{core.StageList: {13, 0}, core.StageSizes: {6, 6}, core.StageDecode: {6, 6}, core.StageCopies: {12, 12}, core.StageShard: {6, 6}, core.StageCheck: {2, 2}}
	if !maps.Equal(last, want) {
		t.Errorf("last counts %v, want %v", last, want)
	}
}
