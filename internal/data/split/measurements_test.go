package split

import (
	"math/rand/v2"
	"slices"
	"strconv"
	"testing"

	"convoy/internal/data/dataset"
	"convoy/internal/target"
	"convoy/internal/test/skip"
)

// A visit is a row of a simulated study. The severity of its patient decides the label, and serial counts the patients.
type visit struct {
	serial, label int
	severity      float64
	trait, own    float64 // normal, and independent of the label: the patient's, and the image's
	code          int     // a random number for the patient
}

// A study says how a table is simulated.
type study struct {
	patients, images int    // the latter is the most for one patient
	mixed            bool   // a quarter of the images have a random label
	order            string // of the rows
	numeric          bool
}

func (s study) simulate(seed uint64, cell func(visit) int) (set dataset.Set) {
	random := rand.New(rand.NewPCG(seed, uint64(s.patients*s.images)))
	var rows []visit
	for p := range s.patients {
		v := visit{serial: p, severity: random.NormFloat64(), trait: random.NormFloat64(), code: random.IntN(1e7)}
		for range 1 + random.IntN(s.images) {
			v.own, v.label = random.NormFloat64(), min(max(int(1.5+v.severity), 0), 2)
			if s.numeric {
				v.label = max(int(60+15*v.severity), 0)
			} else if s.mixed && random.IntN(4) == 0 {
				v.label = random.IntN(3)
			}
			rows = append(rows, v)
		}
	}
	switch s.order {
	case "shuffled":
		random.Shuffle(len(rows), func(i, k int) { rows[i], rows[k] = rows[k], rows[i] })
	case "by label":
		slices.SortStableFunc(rows, func(a, b visit) int { return a.label - b.label })
	}
	cells := map[string]string{}
	for i, v := range rows {
		file := strconv.Itoa(i) + ".png"
		set.Train.Files, set.Train.Labels, cells[file] = append(set.Train.Files, file), append(set.Train.Labels, int32(v.label)), strconv.Itoa(cell(v))
	}
	if s.numeric {
		set.Targets.Kind = target.Numbers
	}
	set.Attributes = []dataset.Attribute{{Name: "x", Of: func(file string) string { return cells[file] }}}
	return set
}

// TestRatesOfAlarms counts the simulated columns, all of whole numbers without a telling heading, that look like groups.
func TestRatesOfAlarms(t *testing.T) {
	skip.Long(t)
	var studies []study
	for _, order := range []string{"by patient", "by label", "shuffled"} {
		for _, s := range []study{{patients: 60, images: 8}, {patients: 250, images: 3}, {patients: 600, images: 4}} {
			s.order = order
			mixed, numeric := s, s
			mixed.mixed, numeric.numeric = true, true
			studies = append(studies, s, mixed, numeric)
		}
	}
	for _, c := range []struct {
		name        string
		least, most int // percent
		cell        func(visit) int
	}{
		{"serial number", 98, 100, func(v visit) int { return 1 + v.serial }},
		{"random number", 98, 100, func(v visit) int { return v.code }},
		{"number with gaps", 98, 100, func(v visit) int { return 5*v.serial + v.code%5 }},
		{"number within a site", 98, 100, func(v visit) int { return 1000*(1+v.code%7/2) + v.serial }},
		{"age", 0, 5, func(v visit) int { return int(55 + 12*v.trait) }},
		{"age that tells of the label", 0, 5, func(v visit) int { return int(55 + 8*v.trait + 8*v.severity) }},
		{"thickness", 0, 10, func(v visit) int { return int(540 + 35*v.trait) }},
		{"coordinate", 0, 0, func(v visit) int { return int(500 + 120*v.own) }},
		{"score that decides the label", 0, 5, func(v visit) int { return int(100 + 20*v.severity) }},
		{"multiple of the target", 0, 0, func(v visit) int { return 12 * v.label }},
	} {
		const seeds = 10
		alarms := 0
		for _, s := range studies {
			for seed := range uint64(seeds) {
				set := s.simulate(seed, c.cell)
				if suspects(set) != nil {
					alarms++
				}
			}
		}
		all := seeds * len(studies)
		t.Logf("%s: %d of %d", c.name, alarms, all)
		if 100*alarms < c.least*all || 100*alarms > c.most*all {
			t.Errorf("%s: %d alarms in %d tables, want %d to %d %%", c.name, alarms, all, c.least, c.most)
		}
	}
}

func TestMeasurementsOfPatientsAreNoGroups(t *testing.T) {
	thickness := func(v visit) int { return int(540 + 35*v.trait) }
	for name, set := range map[string]dataset.Set{
		"in runs":    study{patients: 250, images: 3}.simulate(1, func(v visit) int { return v.code % 200 }),
		"peaked":     study{patients: 250, images: 3, order: "shuffled"}.simulate(1, thickness),
		"a multiple": study{patients: 250, images: 3, order: "by label", numeric: true}.simulate(1, func(v visit) int { return 12 * v.label }),
	} {
		if found := suspects(set); found != nil {
			t.Errorf("%s: looks like groups", name)
		}
	}
}
