package data

import (
	"errors"
	"fmt"
	"image"
	"os"
	"path"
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
			if m := set.Manifest; len(places) != 40 || m.Test != 12 || m.Val != 12 || strings.Contains(fmt.Sprint(set.Notes), "share") {
				t.Errorf("%s: 40 patients in %d places, %+v, notes %q", way, len(places), []int{m.Train, m.Val, m.Test}, set.Notes)
			}
		}
	}
	for pattern, want := range map[string]string{"(q)": "no group for any image", "(p)": "leaves 1 group"} {
		_, err := Stream(t.Context(), "x", dir, Options{Layout: job.Layout{GroupPattern: pattern}})
		datafiles.CheckError(t, err, []string{want})
	}
}

// splitsOf counts the groups of a set, and the pairs of a group and a split that has some of it.
// A group is the beginning of a file's name.
func splitsOf(t *testing.T, set *Set) (groups, places int) {
	seen := map[string]bool{}
	for _, split := range []string{Train, Val, Test} {
		for _, file := range mustFiles(t, set, split) {
			group := strings.Split(path.Base(file), "_")[0]
			if !seen[group] {
				groups++
			}
			if !seen[split+" "+group] {
				places++
			}
			seen[group], seen[split+" "+group] = true, true
		}
	}
	return groups, places
}

var firstRules = Options{Rules: job.FirstDataRules}

func TestDetectedGroupsStayTogether(t *testing.T) {
	dir, val := patients(t, false), Options{Val: 1_000}
	atOnce := mustStream(t, dir, val)
	for way, set := range map[string]*Set{
		"at once":           atOnce,
		"later":             mustDivide(t, mustStream(t, dir, Options{}), val),
		"imported":          mustDivide(t, mustStream(t, mustImport(t, dir, Options{}), Options{}), val),
		"an earlier import": mustDivide(t, mustStream(t, mustImport(t, dir, firstRules), Options{}), val),
	} {
		if groups, places := splitsOf(t, set); groups != 40 || places != 40 || set.Manifest.Test != 12 || set.Manifest.Val != 12 {
			t.Errorf("%s: %d patients in %d places, %+v", way, groups, places, set.Manifest.ForRecipe())
		}
		if way != "an earlier import" && set.Manifest.Digest() != atOnce.Manifest.Digest() {
			t.Errorf("%s: other splits than at once", way)
		}
	}
	if _, places := splitsOf(t, mustStream(t, dir, Options{Table: job.Table{GroupColumn: job.TableNone}})); places == 40 {
		t.Error("--group-column none keeps patients together")
	}
	if set := mustStream(t, dir, firstRules); set.Leaks.Grouped.Test == 0 || !strings.Contains(fmt.Sprint(set.Notes), "`--group-column patient_id`") {
		t.Errorf("the first rules count %+v, notes %q", set.Leaks.Grouped, set.Notes)
	}
}

func TestTwoPatients(t *testing.T) {
	open := func(label func(i int) int) *Set {
		files, table := map[string][]byte{}, "file,patient_id,label\n"
		for i := range 20 {
			name := fmt.Sprintf("%c_%d.png", 'p'+i/10, i)
			files[name], table = datafiles.Grey(t, 1, 1, byte(i)), table+fmt.Sprintf("%s,P%d,%c\n", name, i/10, 'a'+label(i))
		}
		files["labels.csv"] = []byte(table)
		return mustStream(t, datafiles.Write(t, files), Options{})
	}
	set := open(func(i int) int { return i % 2 })
	if _, places := splitsOf(t, set); places != 2 || set.Manifest.Test != 10 {
		t.Errorf("2 patients in %d places, %d test images", places, set.Manifest.Test)
	}
	datafiles.CheckError(t, whyUntestable(t, open(func(i int) int { return i / 10 })), []string{"patient_id", "2 groups", "--group-column none"})
}

func TestLongChainsAreCut(t *testing.T) {
	files, own := map[string][]byte{}, map[string][]byte{}
	for i := range 200 { // the frames of two videos, in which the light changes
		m := scene(uint64(i/100), 32, 32)
		for k, v := range m.Pix {
			m.Pix[k] = v/2 + byte(i%100)
		}
		files[fmt.Sprintf("%d/%03d.png", i/100, i)] = datafiles.PNG(t, m)
		own[fmt.Sprintf("%s/%d/%03d.png", []string{Test, Train}[min(i%10, 1)], i/100, i)] = datafiles.PNG(t, m)
	}
	if set := mustStream(t, datafiles.Write(t, own), Options{}); set.CountNearDuplicates(t.Context(), nil) != nil || set.Manifest.Test != 20 || set.Leaks.Near.Test != 20 {
		t.Errorf("its own splits have %+v, notes %q", set.Leaks.Near, set.Notes)
	}
	set := mustStream(t, datafiles.Write(t, files), Options{Val: 1_000})
	err := set.CountNearDuplicates(t.Context(), nil)
	if m := set.Manifest; err != nil || m.Test != 20 || m.Val < 15 || set.Leaks.Near.Test != 20 || !strings.Contains(fmt.Sprint(set.Notes), "200 of 200 images look so much alike") {
		t.Errorf("%+v, %+v, notes %q; %v", m.ForRecipe(), set.Leaks.Near, set.Notes, err)
	}
}

func TestOwnSplitsLoseOnlyTheirLeaks(t *testing.T) {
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
	dir := datafiles.Write(t, files)
	for way, set := range map[string]*Set{
		"a folder":          mustStream(t, dir, Options{}),
		"imported":          mustDivide(t, mustStream(t, mustImport(t, dir, Options{}), Options{}), Options{}),
		"an earlier import": mustDivide(t, mustStream(t, mustImport(t, dir, firstRules), Options{}), Options{}),
	} {
		list, err := os.Create(filepath.Join(t.TempDir(), "images.csv"))
		if err != nil {
			t.Fatal(err)
		}
		err = errors.Join(core.WriteImageList(t.Context(), set, list, true), list.Close())
		rows, _ := os.ReadFile(list.Name())
		if m := set.Manifest; err != nil || m.Train != 20 || m.Test != 12 || core.AccountOf(set).LeftOut[core.LeakedTest] != 8 ||
			strings.Count(string(rows), ",test,") != 20 || strings.Count(string(rows), ",test,leaked_test,") != 8 {
			t.Errorf("%s: %+v; %v\n%s", way, m.ForRecipe(), err, rows)
		}
	}
	for _, o := range []Options{firstRules, {IgnoreDuplicates: true}} {
		set := mustStream(t, dir, o)
		if err := set.CountNearDuplicates(t.Context(), nil); err != nil || set.Duplicates.Test != 2 || set.Leaks.Near.Test != 6 || !strings.Contains(fmt.Sprint(set.Notes), "6 of 20 test") {
			t.Errorf("%+v, notes %q; %v", set.Leaks, set.Notes, err)
		}
	}
}

func TestOwnSplitsOfTheSamePatients(t *testing.T) {
	dir := patients(t, true)
	set, err := core.ForJob(t.Context(), mustStream(t, dir, Options{}), nil)
	if err != nil || set.Manifest.Train != 80 || set.Manifest.Test != 0 || core.AccountOf(set).LeftOut[core.LeakedTest] != 40 {
		t.Fatalf("%+v; %v", set, err)
	}
	datafiles.CheckError(t, fmt.Errorf("%v", set.Warnings), []string{"no test figure", "every test image", "patient_id", "--group-column none"})
	if set := mustStream(t, dir, Options{Table: job.Table{GroupColumn: job.TableNone}}); set.Manifest.Test != 40 {
		t.Errorf("%d test images without groups", set.Manifest.Test)
	}
	found, err := Examine(t.Context(), "x", dir, Options{})
	if err != nil || !slices.ContainsFunc(found.Findings, func(f core.Finding) bool {
		return f.Kind == check.SharedGroups && strings.Contains(f.Summary, "40 of 40 test images")
	}) {
		t.Errorf("data check finds %+v; %v", found.Findings, err)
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

func TestTurnedCopiesStayTogether(t *testing.T) {
	dir := turnedCopies(t, func(photo, turns int) string { return fmt.Sprintf("%d/%d_%d.png", photo%2, photo, turns) })
	for _, o := range []Options{{Height: 32, Width: 32}, {Height: 32, Width: 32, KeepAspect: true}} {
		o.Table.GroupColumn, o.Val = job.TableNone, 2_000 // only the pixels tell
		if groups, places := splitsOf(t, mustStream(t, mustImport(t, dir, o), Options{})); groups != 30 || places != 30 {
			t.Errorf("with photos %t: %d photos in %d places", o.KeepAspect, groups, places)
		}
		o.Val, o.Folds = 0, 5
		set, err := core.InFolds(t.Context(), mustStream(t, dir, o), o)
		if err != nil || len(slices.Compact(slices.Sorted(slices.Values(set.Manifest.GroupOf)))) != 30 || set.Leaks.Folds != (core.FoldLeaks{Counted: true}) {
			t.Errorf("with photos %t: the folds divide copies; %v", o.KeepAspect, err)
		}
	}
	byTurn := turnedCopies(t, func(photo, turns int) string { return fmt.Sprintf("%d/%d.png", turns, photo) })
	if found, err := Examine(t.Context(), "x", byTurn, Options{}); err != nil || slices.ContainsFunc(found.Findings, func(f core.Finding) bool { return f.Serious }) {
		t.Errorf("turns that are the classes: %+v; %v", found.Findings, err)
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
