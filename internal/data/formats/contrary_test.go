package formats_test

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/lists"
	"convoy/internal/notice"
	"convoy/internal/test/datafiles"
)

// study is a set whose true classes are known.
type study struct {
	t     *testing.T
	files petFiles
	truth map[string]string
}

func newStudy(t *testing.T) study { return study{t, petFiles{}, map[string]string{}} }

// image adds an image. It is no example if the class is "".
func (s study) image(path, class string) {
	if s.files[path] = datafiles.Grey(s.t, 2+len(s.files)/256, 2, byte(len(s.files))); class != "" {
		s.truth[path] = class
	}
}

// table adds a table with rows from 1 to n.
func (s study) table(path, header string, n int, row func(p int) string) {
	for p := 1; p <= n; p++ {
		header += "\n" + row(p)
	}
	s.files[path] = []byte(header)
}

func patientRow(p int) string { return fmt.Sprint(p, ",", diagnosisOf(p)) }

func (s study) open(dir string, r reading.Reading, recorded bool) (*data.Set, error) {
	return data.OpenWith(s.t.Context(), "some", dir, data.Options{Table: r.Table, Layout: r.Layout, SkipBroken: r.SkipBroken, Recorded: recorded})
}

// isRight reports whether a set has exactly the true examples and classes.
func (s study) isRight(set *data.Set) bool {
	got, pixels := map[string]string{}, make([]byte, set.Manifest.ImageBytes())
	for _, split := range []string{data.Train, data.Test} {
		files, _ := set.Files(split) // then they are missing
		for i, file := range files {
			got[file] = set.Manifest.ClassNames[set.Split(split).Example(i, pixels)]
		}
	}
	return maps.Equal(got, s.truth)
}

// rightOffer returns the first offer of a command that gives the truth, without a grave caution, also as a record.
func (s study) rightOffer(dir string, given reading.Reading) (right reading.Choice, all []reading.Choice) {
	s.t.Helper()
	all = offered(s.open(dir, given, false))
	for _, c := range all {
		if set, err := s.open(dir, given.With(c.Add), false); err == nil && s.isRight(set) && graveOf(set, "table") == "" {
			if again, err := s.open(dir, given.With(c.Add), true); err != nil || again.Manifest.Digest() != set.Manifest.Digest() {
				s.t.Errorf("a record with %s gives another set: %v", c.Add, err)
			}
			return c, all
		}
	}
	s.t.Fatalf("with `%s`, no offer is right: %v", given, all)
	return right, nil
}

// graveOf returns the grave cautions whose names begin with a prefix.
func graveOf(set *data.Set, prefix string) string {
	return inFull(lists.Where(set.Warnings, func(w core.Warning) bool {
		return w.Plain().Weight == notice.Grave && strings.HasPrefix(w.Plain().Name, prefix)
	}))
}

func TestKeysThatFitTwoPlaces(t *testing.T) {
	for name, c := range map[string]struct {
		form                         string // of the patient, the slice and a running number
		rows, patients, gone, slices int
		released                     bool // the column alone is right
	}{
		"a missing patient":  {"patient_{p}/slice_{i}.png", 9, 9, 7, 10, false},
		"in one name":        {"all/case{p}_frame{i}.png", 9, 9, 2, 9, false},
		"deep":               {"scans/P{p}/t1/img ({i}).png", 9, 9, 1, 10, false},
		"missing rows":       {"p{p}/s{i}.png", 8, 10, 0, 8, false},
		"a tie":              {"p{p}/s{i}.png", 8, 8, 0, 8, false},
		"a part of the set":  {"p{p}/s{i}.png", 40, 6, 0, 14, false},
		"a running number":   {"p{p}/IMG_{n}.png", 10, 10, 4, 7, false},
		"fewer slices":       {"p{p}/s{i}.png", 9, 9, 0, 7, true},
		"the counter before": {"view{i}/p{p}.png", 9, 9, 0, 8, true},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStudy(t)
			for p := 1; p <= c.patients; p++ {
				for i := 1; i <= c.slices && p != c.gone; i++ {
					path := strings.NewReplacer("{p}", fmt.Sprint(p), "{i}", fmt.Sprint(i), "{n}", fmt.Sprint(len(s.files)+1)).Replace(c.form)
					if s.image(path, diagnosisOf(p)); p > c.rows {
						delete(s.truth, path)
					}
				}
			}
			s.table("labels.csv", "patient,label", c.rows, patientRow)
			dir := datafiles.Write(t, s.files)
			_, all := s.rightOffer(dir, reading.Reading{})
			all = lists.Where(all, func(c reading.Choice) bool { return c.Add.GroupPattern != "" })
			example := func(c reading.Choice) string { return strings.Fields(strings.SplitN(c.Meaning, " labels ", 2)[1])[0] }
			if len(all) != 2 || strings.Trim(example(all[0]), ",") != strings.Trim(example(all[1]), ",") || strings.Contains(all[0].Meaning, "(ill)") == strings.Contains(all[1].Meaning, "(ill)") {
				t.Errorf("want two places with one example and two labels: %v", all)
			}
			byHand := flagsIn("--labels labels.csv --file-column patient")
			byHand.SkipBroken = c.rows > c.slices && c.rows > c.patients
			set, err := s.open(dir, byHand, true)
			if err != nil || s.isRight(set) != c.released {
				t.Fatalf("a record with the column alone must keep its reading: %v", err)
			}
			if _, err := s.open(dir, byHand, false); reading.IsAmbiguity(err) == (name == "fewer slices") {
				t.Errorf("by hand: %v", err)
			} else if err != nil {
				s.rightOffer(dir, byHand)
			}
		})
	}
}

func TestFewCountersAreNoSecondPlace(t *testing.T) {
	for _, images := range []string{"p{p}/s{i}.png", "visit{i}/p{p}.png", "p{p}/p{ppp}_{i}.png"} {
		dir, _ := clinic{images: images, header: "patient,label", row: "{p},{dx}"}.write(t)
		set, err := openAs(t, dir, flagsIn("--labels cases.csv --file-column patient"), false)
		if err != nil || strings.Contains(fmt.Sprint(set.Warnings, set.Notes), "several places") {
			t.Errorf("%s: %v, %v", images, offered(set, err), err)
		}
	}
}

// TestACounterOfCopiesIsContradicted: the table describes the originals, and the copies lie in class folders.
func TestACounterOfCopiesIsContradicted(t *testing.T) {
	s := newStudy(t)
	for p := 1; p <= 12; p++ {
		if p != 5 {
			s.image(fmt.Sprintf("originals/Cell_%05d.png", p), diagnosisOf(p))
		}
		for k := range 6 {
			s.image(fmt.Sprintf("copies/%s/_%d_%d.png", []string{"ill", "well"}[k%2], p, 1+(p*6+k)*37%400), "")
		}
	}
	s.table("labels.csv", "image,label", 12, patientRow)
	dir, byHand := datafiles.Write(t, s.files), flagsIn("--labels labels.csv --file-column image")
	_, all := s.rightOffer(dir, reading.Reading{})
	const against, lacking = "36 of 72 images lack the class of their folder", "no row labels originals/Cell_00001.png"
	if !slices.ContainsFunc(all, func(c reading.Choice) bool {
		return strings.Contains(c.Meaning, against) && strings.Contains(c.Meaning, lacking)
	}) {
		t.Errorf("no offer has the objections: %v", all)
	}
	s.rightOffer(dir, byHand)
	contradicted := lists.Find(all, func(c reading.Choice) bool { return strings.Contains(c.Meaning, against) })
	if set, err := s.open(dir, contradicted.Add, false); err != nil || !strings.Contains(graveOf(set, "table_contradicts_folders"), against) {
		t.Errorf("with %s: %v, %v", contradicted.Add, offered(set, err), err)
	}
}

func TestATableForEachEye(t *testing.T) {
	s := newStudy(t)
	for eye, ill := range map[string]int{"od": 4, "os": 7} {
		class := func(p int) string { return []string{"ill", "well"}[min(p/(ill+1), 1)] }
		for p := 1; p <= 12; p++ {
			s.image(fmt.Sprintf("images/EYE%03d%s.png", p, strings.ToUpper(eye)), class(p))
		}
		s.table("data_"+eye+".csv", "patient,label", 12, func(p int) string { return fmt.Sprintf("#%03d,%s", p, class(p)) })
	}
	dir, one := datafiles.Write(t, s.files), flagsIn("--labels data_od.csv --file-column patient")
	s.rightOffer(dir, reading.Reading{})
	s.rightOffer(dir, one)
	set, err := s.open(dir, one, false)
	if err != nil {
		t.Fatal(err)
	}
	if got := graveOf(set, "tables_disagree"); !strings.Contains(got, `data_os.csv gives 6 of 24 images other labels: images/EYE005OD.png is "ill" there, not "well"`) {
		t.Error(got)
	}
	if notes := fmt.Sprint(set.Notes); strings.Contains(notes, "no row matches") {
		t.Error(notes)
	}
}

func TestASecondTableMayRenameAClass(t *testing.T) {
	dir := laidOut(t, "img/{nn}.png", "a.csv"+byName, "0-1 b.csv=file,label\n00.png,kitten\n02.png,kitten\n01.png,dog")
	if set, err := openAs(t, dir, flagsIn("--labels a.csv"), false); err != nil || !strings.Contains(graveOf(set, "tables_disagree"), `is "kitten" there`) {
		t.Error(offered(set, err), err)
	}
}

func TestASecondTableThatDisagrees(t *testing.T) {
	changed := func(p int) string { return diagnosisOf(p + max(0, 2-p)*2) } // only the first differs
	for name, c := range map[string]struct {
		keyed, disagrees bool
		header, row      string
		label            func(int) string
	}{
		"another version":         {false, true, "file,label", "p%d_a.png,%s", changed},
		"other headings":          {false, true, "photo,second", "p%d_a,%s", changed},
		"other headings of cases": {true, true, "who,second", "P%02d,%s", changed},
		"the same labels":         {false, false, "file,label", "p%d_a.png,%s", func(p int) string { return strings.ToUpper(diagnosisOf(p)) }},
		"the same cases":          {true, false, "file,label", "p%d,%s", diagnosisOf},
		"another task":            {false, false, "file,label", "p%d_a.png,%s", func(p int) string { return []string{"f", "m"}[p%2] }},
		"blanks":                  {true, false, "file,label", "p%d,%s", func(p int) string { return []string{"", diagnosisOf(p)}[p%2] }},
	} {
		t.Run(name, func(t *testing.T) {
			s := newStudy(t)
			for p := 1; p <= 12; p++ {
				s.image(fmt.Sprintf("p%d_a.png", p), diagnosisOf(p))
			}
			cell := map[bool]string{false: "p%d_a.png,%s", true: "p%d,%s"}[c.keyed]
			s.table("a.csv", "file,label", 12, func(p int) string { return fmt.Sprintf(cell, p, diagnosisOf(p)) })
			s.table("b.csv", c.header, 12, func(p int) string { return fmt.Sprintf(c.row, p, c.label(p)) })
			dir, first := datafiles.Write(t, s.files), flagsIn("--labels a.csv --file-column file")
			set, err := s.open(dir, first, false)
			if err != nil || !s.isRight(set) || strings.Contains(graveOf(set, "tables_disagree"), `b.csv gives 1 of 12 images other labels: p1_a.png is "well" there, not "ill"`) != c.disagrees {
				t.Fatal(offered(set, err), err)
			}
			if c.disagrees {
				s.rightOffer(dir, first) // which leaves out b.csv
				s.truth["p1_a.png"] = "well"
				if other, err := s.open(dir, first.With(choiceWith(t, &reading.Ambiguity{Choices: offered(set, nil)}, "--labels b.csv")), false); err != nil || !s.isRight(other) {
					t.Errorf("the offer of b.csv: %v", err)
				}
			}
		})
	}
}
