package core

import (
	"math"
	"slices"
	"testing"

	"convoy/digest"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// squares returns a set whose table has several shards.
func squares(t *testing.T) *Set {
	const rows = 3000
	about := Manifest{Name: "x", Classes: 2, Channels: 1, Height: 1, Width: 1, Target: job.TargetNumbers}
	for i := range rows {
		about.Numbers = append(about.Numbers, float64(i), float64(i*i))
	}
	set, err := ImportInShards(about, lastLabels{200, rows}, lastLabels{5, 5}, 500)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func TestNumbersTravelInShards(t *testing.T) {
	set, store := squares(t), openStore(t)
	if err := store.PutSet(set); err != nil {
		t.Fatal(err)
	}
	m, err := store.Manifest(set.Manifest.Digest())
	if err != nil || m.Numbers != nil || m.Ranges[0] != [2]float64{2800, 2999} || m.Scales[0].Mean != 2899.5 || m.ClassesOf(7) != nil {
		t.Fatalf("%+v, %v", m, err)
	}
	source := &files{shelf: &shelf{shards: map[digest.Sum][]byte{}}, store: store}
	for shard, b := range shardsOfSet(t, set) {
		source.shards[shard.Digest()] = b
	}
	for _, memory := range []int64{m.Bytes(), m.IndexBytes()} {
		opened, _, err := OpenShards(t.Context(), t.Context(), m, 0, memory, source)
		if err != nil {
			t.Fatal(err)
		}
		if table, err := TargetsOf(t.Context(), opened); err != nil || !slices.Equal(table.Numbers, set.Manifest.Numbers) {
			t.Errorf("with %d bytes: %d numbers, %v", memory, len(table.Numbers), err)
		}
		if err := openStore(t).PutSet(opened); err != nil {
			t.Error(err)
		}
		divided, err := opened.WithValidation(t.Context(), 2500, nil)
		if err != nil {
			t.Fatal(err)
		}
		labels, err := divided.Labels(t.Context(), Train)
		if want := set.Manifest.table().Scales(labels); err != nil || len(labels) != 150 || !slices.Equal(divided.Manifest.Scales, want) {
			t.Errorf("%d training examples have the scales %v, want %v: %v", len(labels), divided.Manifest.Scales, want, err)
		}
	}
}

func TestNumbersAreChecked(t *testing.T) {
	valid := squares(t).Manifest.Canonical()
	for want, change := range map[string]func(m *Manifest){
		"only there":      func(m *Manifest) { m.Target = "" },
		"want a table":    func(m *Manifest) { m.NumberRows = 0 },
		"number_rows is":  func(m *Manifest) { m.NumberRows = math.MaxInt },
		"classes is 257":  func(m *Manifest) { m.Classes = 257 },
		"2 pages":         func(m *Manifest) { m.Shards = m.Shards[:len(m.Shards)-1] },
		"after the table": func(m *Manifest) { m.Shards = append(m.Shards[len(m.Shards)-3:], m.Shards[0]) },
		"1 scales":        func(m *Manifest) { m.Scales = m.Scales[:1] },
		"0 ranges":        func(m *Manifest) { m.Ranges = nil },
		"deviation 0":     func(m *Manifest) { m.Scales[1].Std = 0 },
		"no unlabelled":   func(m *Manifest) { m.Unlabelled = 1 },
	} {
		m, err := ParseManifest(valid)
		if err != nil {
			t.Fatal(err)
		}
		change(&m)
		_, err = ParseManifest(m.Canonical())
		datafiles.CheckError(t, err, []string{want})
	}
	for want, numbers := range map[string][]float64{"constant": {3, 3}, "finite": {1, math.NaN()}, "has label 1": {1}} {
		about := Manifest{Name: "x", Classes: 1, Channels: 1, Height: 1, Width: 1, Target: job.TargetNumbers, Numbers: numbers}
		_, err := Import(about, lastLabels{2, 2}, lastLabels{1, 1})
		datafiles.CheckError(t, err, []string{want})
	}
}
