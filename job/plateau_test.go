package job

import (
	"strings"
	"testing"
)

func TestPlateausThatCannotWork(t *testing.T) {
	tested := Data{Classes: 3, Test: 5}
	for _, c := range []struct {
		settings string
		data     Data
		want     string
	}{
		{"schedule.patience=2", tested, "is for type plateau, not constant"},
		{"schedule=cosine; schedule.min_lr=0.001", tested, "give schedule.final_lr"},
		{"parameter_groups=[{tensors: [fc], min_lr: 0}]", tested, "for schedule.type plateau"},
		{"schedule=plateau; schedule.factor=1", tested, "below 1"},
		{"schedule=plateau; schedule.patience=1.5", tested, "whole epochs"},
		{"schedule=plateau; schedule.metric=mae", tested, "mae needs"},
		{"schedule=plateau", Data{Classes: 3, Folds: 2, Val: 5}, "with --folds"},
	} {
		f, err := ParseOverrides(strings.Split(c.settings, "; ")...)
		if err == nil {
			_, err = f.fitsPlateau(c.data)
		}
		if err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: %v, want %q", c.settings, err, c.want)
		}
	}
}

func TestAnotherScheduleDropsThePlateausKeys(t *testing.T) {
	f, err := ParseOverrides("schedule={type: plateau, patience: 2}", "parameter_groups=[{tensors: [fc], min_lr: 0.1}]", "schedule.type=cosine")
	if err != nil || f.Schedule.Plateau != (Plateau{}) || f.ParameterGroups[0].MinLR.given {
		t.Errorf("%+v, %v", f.Schedule, err)
	}
}
