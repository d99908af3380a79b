package split

import (
	"fmt"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/target"
)

func TestTargetInNamesIsNoGroup(t *testing.T) {
	for _, c := range []struct {
		format  string // of the target, a hash, a meter, a patient and a counter
		grouped bool
	}{
		{"%.1[1]f_%[2]x", false},
		{"%.2[1]f_%[2]x", false},
		{"%05.1[1]f_%[2]x", false},
		{"reading%.1[1]f-%[2]x", false},
		{"%.1[1]f/%[2]x", false},
		{"%.1[1]f_%[5]d", false},
		{"%.1[1]f_meter%[3]d_%[2]x", false},
		{"p%[4]d_%[2]x", true},
		{"%.1[1]f_p%[4]d_%[2]x", true},
		{"%[4]d_%.1[1]f_%[2]x", true},
	} {
		var set dataset.Set
		var values []target.Value
		for i := range 600 {
			v := float64(i/12) / 10
			values = append(values, target.Value{Numbers: []float64{v}})
			set.Train.Files = append(set.Train.Files, fmt.Sprintf(c.format+".png", v, 0xa<<24+scrambled(i, 1<<24), i%3, 100+scrambled(i/6, 9000), i%12))
		}
		var labels []int
		set.Targets, labels = dataset.Tabulate(target.Numbers, []string{"reading"}, values)
		for _, label := range labels {
			set.Train.Labels = append(set.Train.Labels, int32(label))
		}
		if found := suspects(set); len(found) > 0 != c.grouped {
			t.Errorf("%s: groups %v", set.Train.Files[100], found)
		}
	}
}

func TestWrites(t *testing.T) {
	for numeral, want := range map[string]bool{"7": true, "07": true, "7.0": true, "7,04": true, "7.040": true, "7.1": false, "70": false} {
		if writes(numeral, 7.04) != want {
			t.Errorf("%s writes 7.04: want %v", numeral, want)
		}
	}
}
