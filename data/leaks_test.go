package data

import (
	"fmt"
	"image"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/check"
	"convoy/internal/data/core"
	"convoy/internal/data/similar"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// patients has three images of each of 40 patients. With own splits, every third one is a test image.
func patients(t *testing.T, own bool) string {
	files, table := map[string][]byte{}, "patient_id,file,label,split\n"
	for i := range 120 {
		name, split := fmt.Sprintf("p%d_%d.png", i/3, i%3), Train
		if own && i%3 == 0 {
			split = Test
		}
		files[name], table = datafiles.Grey(t, 1, 1, byte(i)), table+fmt.Sprintf("P%d,%s,%c,%s\n", i/3, name, 'a'+i/3%2, split)
	}
	files["labels.csv"] = []byte(table)
	return datafiles.Write(t, files)
}

func mustDivide(t *testing.T, set *Set, o Options) *Set {
	t.Helper()
	set, err := set.Divided(t.Context(), o)
	if err != nil {
		t.Fatal(err)
	}
	return set
}

func mustFiles(t *testing.T, set *Set, splits ...string) (all []string) {
	t.Helper()
	for _, split := range splits {
		files, err := set.Files(split)
		if err != nil {
			t.Fatal(err)
		}
		all = append(all, files...)
	}
	return all
}

func TestGroupsStayTogether(t *testing.T) {
	dir := patients(t, false)
	for _, o := range []Options{{Table: job.Table{GroupColumn: "patient_id"}}, {Layout: job.Layout{GroupPattern: "(p[0-9]+)_"}}} {
		withVal, onlyVal := o, Options{Val: 1_000}
		withVal.Val = onlyVal.Val
		for way, set := range map[string]*Set{
			"at once":          mustStream(t, dir, withVal),
			"later":            mustDivide(t, mustStream(t, dir, o), onlyVal),
			"imported with":    mustDivide(t, mustStream(t, mustImport(t, dir, o), Options{}), onlyVal),
			"imported without": mustDivide(t, mustStream(t, mustImport(t, dir, Options{}), Options{}), withVal),
		} {
			places := map[string]bool{}
			for _, split := range []string{Train, Val, Test} {
				for _, file := range mustFiles(t, set, split) {
					places[split+strings.Split(file, "_")[0]] = true
				}
			}
			if m := set.Manifest; len(places) != 40 || m.Test != 12 || m.Val != 12 || strings.Contains(fmt.Sprint(set.Notes), "groups") {
				t.Errorf("%s: 40 patients in %d places, %+v, notes %q", way, len(places), []int{m.Train, m.Val, m.Test}, set.Notes)
			}
		}
	}
	for pattern, want := range map[string]string{"(q)": "no group for any image", "(p)": "leaves 1 group"} {
		_, err := Stream(t.Context(), "x", dir, Options{Layout: job.Layout{GroupPattern: pattern}})
		datafiles.CheckError(t, err, []string{want})
	}
}

func TestSharedGroupsAreReported(t *testing.T) {
	dir := patients(t, false)
	for _, c := range []struct{ dir, column, want string }{
		{dir, "", "`--group-column patient_id`"},
		{mustImport(t, dir, Options{}), "", "`--group-column patient_id`"},
		{patients(t, true), "patient_id", "40 of 40 test images"},
		{dir, job.TableNone, ""},
	} {
		o := Options{Table: job.Table{GroupColumn: c.column}}
		set := mustStream(t, c.dir, o)
		found, err := Examine(t.Context(), set.Manifest.Name, c.dir, o)
		warns := slices.ContainsFunc(found.Findings, func(f core.Finding) bool {
			return f.Kind == check.SharedGroups && strings.Contains(f.Summary+f.Remedy, c.want)
		})
		if err != nil || warns != (c.want != "") || warns != (set.Leaks.Grouped.Test > 0) || !strings.Contains(fmt.Sprint(set.Notes), c.want) {
			t.Errorf("%+v: data check warns: %t, notes %q; %v", c, warns, set.Notes, err)
		}
	}
}

func TestNearDuplicatesAreCounted(t *testing.T) {
	files := map[string][]byte{}
	for i := range uint64(20) {
		m := scene(i, 32, 32)
		files[fmt.Sprintf("train/%d/%d.png", i%2, i)] = datafiles.PNG(t, m)
		if i >= 8 {
			m = scene(100+i, 32, 32)
		}
		for k := 0; i >= 2 && k < len(m.Pix); k += 3 {
			m.Pix[k] ^= 1
		}
		files[fmt.Sprintf("test/%d/%d.png", i%2, i)] = datafiles.PNG(t, m)
	}
	set := mustStream(t, datafiles.Write(t, files), Options{})
	if err := set.CountNearDuplicates(t.Context(), nil); err != nil || set.Duplicates.Test != 2 || set.Leaks.Near.Test != 6 || !strings.Contains(fmt.Sprint(set.Notes), "6 of 20 test") {
		t.Errorf("%+v, notes %q; %v", set.Leaks, set.Notes, err)
	}
}

// turned returns an image that is rotated by 90°, and by 180° or 270° if it is called again.
func turned(m *image.Gray) *image.Gray {
	to := image.NewGray(image.Rect(0, 0, m.Rect.Dy(), m.Rect.Dx()))
	for i, v := range m.Pix {
		to.Pix[(m.Stride-1-i%m.Stride)*to.Stride+i/m.Stride] = v
	}
	return to
}

// turnedCopies has 30 photos in four rotations.
func turnedCopies(t *testing.T, name func(photo, turns int) string) string {
	files := map[string][]byte{}
	for photo := range 30 {
		m := scene(uint64(photo), 40, 56)
		for turns := range 4 {
			files[name(photo, turns)], m = datafiles.PNG(t, m), turned(m)
		}
	}
	return datafiles.Write(t, files)
}

func TestTurnedCopiesAreReported(t *testing.T) {
	renamed := turnedCopies(t, func(photo, turns int) string { return fmt.Sprintf("%d/%d.png", photo%2, turns*30+photo) })
	for _, o := range []Options{{Height: 32, Width: 32}, {Height: 32, Width: 32, KeepAspect: true}} {
		done, err := ImportFiles(t.Context(), "x", renamed, filepath.Join(t.TempDir(), "set"), o)
		if err != nil || !strings.Contains(fmt.Sprint(done.Notes), "near-duplicates of 12 of 12 test") {
			t.Errorf("%+v: notes %q; %v", o, done.Notes, err)
		}
	}
	named := turnedCopies(t, func(photo, turns int) string { return fmt.Sprintf("%d/%d_%d.png", photo%2, photo, turns) })
	for what, c := range map[string]struct {
		dir, pattern string
		serious      bool
	}{
		"renamed":           {renamed, "", true},
		"kept together":     {named, "([0-9]+)_", false},
		"kept apart":        {named, "_([0-9]+)", true},
		"turns for classes": {turnedCopies(t, func(photo, turns int) string { return fmt.Sprintf("%d/%d.png", turns, photo) }), "", false},
	} {
		found, err := Examine(t.Context(), "x", c.dir, Options{Layout: job.Layout{GroupPattern: c.pattern}})
		if err != nil || c.serious != slices.ContainsFunc(found.Findings, func(f core.Finding) bool { return f.Serious }) {
			t.Errorf("%s: %+v; %v", what, found.Findings, err)
		}
	}
}

// Each version of the set has other names, labels and sizes. The third brings back what the second lacks.
func TestTrainedImagesAreNotHeldOut(t *testing.T) {
	var seen core.Seen
	var held []string
	trained := map[string]bool{}
	for version, v := range []struct {
		from, to int
		o        Options
	}{
		{0, 80, Options{}},
		{30, 90, Options{Height: 28, Width: 28, Val: 1_000}},
		{0, 95, Options{Height: 32, Width: 32, KeepAspect: true, Val: 1_000}},
	} {
		files := map[string][]byte{}
		for i := v.from; i < v.to; i++ {
			files[fmt.Sprintf("%d/%d-%d.png", i>>version%2, version, i)] = datafiles.PNG(t, scene(uint64(i), 48, 64))
		}
		usual, err := mustStream(t, datafiles.Write(t, files), v.o).After(t.Context(), seen, nil)
		if err != nil || version > 0 && usual.Leaks.Trained.Test == 0 {
			t.Fatalf("version %d has no leak to avoid; %v", version, err)
		}
		set := mustDivide(t, usual, Options{})
		held = mustFiles(t, set, Val, Test)
		if slices.ContainsFunc(held, func(file string) bool { return trained[file[4:]] }) || set.Leaks != (core.Leaks{}) || set.Manifest.Train+set.Manifest.Val+set.Manifest.Test != len(files) {
			t.Errorf("version %d holds out %q, %+v", version, held, set.Leaks)
		}
		for _, file := range mustFiles(t, set, Train) {
			trained[file[4:]] = true
		}
		if seen, err = seen.With(t.Context(), set, nil); err != nil {
			t.Fatal(err)
		}
	}
	if got := strings.NewReplacer("0/2-", "", "1/2-", "", ".png", "").Replace(fmt.Sprint(held)); got != "[80 82 89 87 92 93 94 88 3 81 20 30 70 84 85 34 19 27]" {
		t.Errorf("held out %s: runs' job files depend on this choice", got)
	}
	const recordBytes = 1 + 8 + len(similar.Print{}) // its role, its path's hash and its print
	if n := len(slices.Concat(seen...)) / recordBytes; n > 110 {
		t.Errorf("%d records of 95 images", n)
	}
}
