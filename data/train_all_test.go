package data_test

import (
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func TestASetThatHoldsNothingOut(t *testing.T) {
	s := datafiles.Script{Trained: 1100, Side: 2, TrainAll: true}
	set := openScript(t, s, data.Options{})
	if m := set.Manifest; m.Train != s.Trained || m.Test != 1000 || !m.TrainAll {
		t.Errorf("%+v, want all examples and a bounded sample", m.ForRecipe())
	}
	seen, err := core.Seen(nil).With(t.Context(), set, nil)
	if err == nil {
		set, err = set.After(t.Context(), seen, nil)
	}
	if err == nil {
		err = set.CountNearDuplicates(t.Context(), nil)
	}
	if err != nil || set.Duplicates != (core.Duplicates{}) || set.Leaks != (core.Leaks{}) {
		t.Errorf("the sample counts as the duplicates %+v and the leaks %+v (%v)", set.Duplicates, set.Leaks, err)
	}
	if o, err := set.Overview(t.Context()); err != nil || o.Counts[0]+o.Counts[1] != s.Trained {
		t.Errorf("the classes have %v images (%v)", o.Counts, err)
	}
	_, err = set.WithValidation(t.Context(), job.ValidationUnit/4, nil)
	datafiles.CheckError(t, err, []string{"trains on all examples"})
}

func TestFoldsReplaceTheSampleOfTrainingExamples(t *testing.T) {
	o := data.Options{Folds: 2, IgnoreDuplicates: true}
	set, err := core.InFolds(t.Context(), openScript(t, datafiles.Script{Trained: 8, Side: 8, TrainAll: true}, o), o)
	if err != nil || set.Manifest.TrainAll || len(set.Manifest.FoldOf) != 8 {
		t.Errorf("%+v, %v", set, err)
	}
}
