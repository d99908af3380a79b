package formats_test

import (
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/job/reading"
	"convoy/internal/test/datafiles"
)

const cases = 20

// clinic is a set with a row for each patient. In its patterns {p} is the patient's number from 1, {ppp} that with
// zeros, {i} counts a patient's three images, {n} all images, and {dx} is the class.
type clinic struct {
	images      string // several patterns have spaces between them
	header, row string
	others      string // images that are no examples
	offer       string // a part of the flags that the first command must offer
}

func diagnosisOf(p int) string { return []string{"ill", "well"}[p*p/3%2] }

// write returns the set's folder, and the patient of each example.
func (c clinic) write(t *testing.T) (dir string, patientOf map[string]int) {
	files, table := petFiles{}, c.header
	patientOf = map[string]int{}
	for p := 1; p <= cases; p++ {
		for i := range 3 {
			fill := strings.NewReplacer("{p}", fmt.Sprint(p), "{ppp}", fmt.Sprintf("%03d", p), "{i}", fmt.Sprint(i+1), "{n}", fmt.Sprint(3*p+i-2), "{dx}", diagnosisOf(p), "{site}", fmt.Sprint("site", p%3)).Replace
			for _, path := range strings.Fields(fill(c.others)) {
				files[path] = datafiles.Grey(t, 2, 2, 0)
			}
			for _, path := range strings.Fields(fill(c.images)) {
				files[path], patientOf[path] = datafiles.Grey(t, 2, 2, byte(len(files))), p
			}
			if i == 0 {
				table += "\n" + fill(c.row)
			}
		}
	}
	files["cases.csv"] = []byte(table)
	return datafiles.Write(t, files), patientOf
}

// offered returns the choices of a stop or of a set's warnings.
func offered(set *data.Set, err error) (choices []reading.Choice) {
	if ambiguity, is := errors.AsType[*reading.Ambiguity](err); is {
		return ambiguity.Choices
	} else if err == nil {
		for _, w := range set.Warnings {
			choices = append(choices, w.Choices...)
		}
	}
	return choices
}

func TestARowLabelsManyImages(t *testing.T) {
	const byPatient = "--labels cases.csv --file-column patient"
	for name, c := range map[string]clinic{
		"folders":                {"{ppp}/IMG_{n}.png", "patient,label", "{p},{dx}", "", byPatient},
		"files numbered alike":   {"{p}/{i}.png", "patient,label", "{p},{dx}", "", byPatient},
		"files numbered through": {"{p}/{n}.png", "patient,label", "{p},{dx}", "", byPatient},
		"each number everywhere": {"{p}/1.png {p}/2.png {p}/3.png {p}/4.png {p}/5.png {p}/6.png {p}/7.png {p}/8.png {p}/9.png {p}/10.png {p}/11.png {p}/12.png", "patient,label", "{p},{dx}", "", byPatient},
		"numbered visits":        {"scans/{p}/{i}/a.png", "patient,label", "{p}.0,{dx}", "", byPatient},
		"a word before":          {"Patient_{ppp}/a{i}.png", "patient,dx", "{p},{dx}", "", byPatient},
		"masks":                  {"p{p}/images/{i}.png", "patient,label", "P{p},{dx}", "p{p}/masks/{i}.png", byPatient},
		"start of names":         {"all/p{p}_{i}.png", "patient,label", "p{p},{dx}", "", byPatient},
		"middle of names":        {"all/2024_{ppp}_{i}.png", "patient,label", "#{p},{dx}", "", byPatient},
		"end of names":           {"all/a_p{p}.png all/b_c_p{p}.png", "patient,label", "p{p},{dx}", "", byPatient},
		"several columns":        {"p{p}/{i}.png", "site,patient,dx", "{site},p{p},{dx}", "", byPatient + " --label-column dx"},
		"paths without a header": {"set/p{p}/study/{i}.png", "", `C:\data\set\p{p}\study\,{dx}`, "", "--file-column"},
		"marks without a header": {"p{p}/{i}.png", "", "p{p},{dx}", "", "--file-column"},
		"a missing patient":      {"p{p}/{i}.png", "patient,label\np99,ill", "p{p},{dx}", "", byPatient + " --skip-broken"},
		"views":                  {"front/{p}.png side/{p}.png", "id,label", "{p},{dx}", "", "--group-pattern"},
		"two eyes":               {"eyes/{p}_l.png eyes/{p}_r.png", "left,right,label", "{p}_l.png,{p}_r.png,{dx}", "", "--file-column left,right"},
	} {
		t.Run(name, func(t *testing.T) {
			dir, patientOf := c.write(t)
			set, err := openAs(t, dir, reading.Reading{}, false)
			choices := offered(set, err)
			at := slices.IndexFunc(choices, func(offer reading.Choice) bool { return strings.Contains(offer.Add.String(), c.offer) })
			if at < 0 {
				t.Fatalf("no offer has %s: %v, %v", c.offer, choices, err)
			}
			r := choices[at].Add
			for _, recorded := range []bool{false, true} {
				set, err := data.OpenWith(t.Context(), "some", dir, data.Options{Table: r.Table, Layout: r.Layout, SkipBroken: r.SkipBroken, Recorded: recorded})
				if err != nil {
					t.Fatalf("with %s: %v", r, err)
				}
				checkCases(t, set, patientOf)
			}
		})
	}
}

// checkCases checks that each image has its patient's class, and that the patients are the groups.
func checkCases(t *testing.T, set *data.Set, patientOf map[string]int) {
	t.Helper()
	groups, err := core.GroupsOf(set)
	if m := set.Manifest; err != nil || m.Train+m.Test != len(patientOf) || groups.Suspected || set.Leaks.Grouped.Test > 0 {
		t.Fatalf("%d+%d of %d images, groups by %q, leaks %v: %v", m.Train, m.Test, len(patientOf), groups.Flags, set.Leaks, err)
	}
	pixels, patientIn := make([]byte, set.Manifest.ImageBytes()), map[int]int{}
	for _, split := range []string{data.Train, data.Test} {
		files, err := set.Files(split)
		if err != nil {
			t.Fatal(err)
		}
		for i, file := range files {
			p, group := patientOf[file], groups.Of(split, i)
			if class := set.Manifest.ClassNames[set.Split(split).Example(i, pixels)]; p == 0 || class != diagnosisOf(p) {
				t.Errorf("%s of patient %d has the class %s", file, p, class)
			}
			if other, seen := patientIn[group]; seen && other != p {
				t.Errorf("%s is in the group of patient %d", file, other)
			}
			patientIn[group] = p
		}
	}
	if len(patientIn) != cases {
		t.Errorf("%d groups by %q, want %d", len(patientIn), groups.Flags, cases)
	}
}

func TestTwoColumnsMakeUpAKey(t *testing.T) {
	dir, patientOf := clinic{images: "scans/p{ppp}/slice{i}.png", header: "slice,patient,label", row: "1,{p},{dx}\n2,{p},{dx}\n3,{p},{dx}"}.write(t)
	set, err := openAs(t, dir, reading.Reading{}, false)
	at := slices.IndexFunc(offered(set, err), func(c reading.Choice) bool { return c.Add.FileColumn == "patient,slice" })
	if at < 0 {
		t.Fatal(offered(set, err), err)
	}
	if set, err = openAs(t, dir, offered(set, err)[at].Add, false); err != nil {
		t.Fatal(err)
	}
	checkCases(t, set, patientOf)
}

// TestAColumnOfFoldersKeepsItsMeaning: the numbers of the slices name folders too.
func TestAColumnOfFoldersKeepsItsMeaning(t *testing.T) {
	dir, _ := clinic{images: "scans/{ppp}/{i}.png", header: "slice,patient,label", row: "1,{p},{dx}\n2,{p},{dx}\n3,{p},{dx}"}.write(t)
	for _, flags := range []string{"--labels cases.csv", "--labels cases.csv --file-column slice"} {
		if set, err := openAs(t, dir, flagsIn(flags), false); err != nil || set.Manifest.Train+set.Manifest.Test != 3*cases || set.Manifest.LabelSets != nil {
			t.Errorf("%s: %v", flags, err)
		}
	}
}

// TestAWideTableBesideDICOMHasNoPixels: 25 columns of grades would make a square image.
func TestAWideTableBesideDICOMHasNoPixels(t *testing.T) {
	files, table := petFiles{}, "study"
	for k := range 25 {
		table += fmt.Sprint(",level", k)
	}
	for p := range 8 {
		for i := range 2 {
			files[fmt.Sprintf("images/s%d/series/%d.dcm", p, i)] = datafiles.NewDICOM(1, 2, p, 9+i).File()
		}
		table += fmt.Sprint("\ns", p, strings.Repeat(","+diagnosisOf(p), 25))
	}
	files["train.csv"] = []byte(table)
	set, err := openAs(t, datafiles.Write(t, files), reading.Reading{}, false)
	if !slices.ContainsFunc(offered(set, err), func(c reading.Choice) bool { return c.Add.FileColumn == "study" }) {
		t.Error(offered(set, err), err)
	}
}

func TestTheOnlyTableOfCasesNeedsNoName(t *testing.T) {
	dir, patientOf := clinic{images: "p{p}/{i}.png", header: "patient,label", row: "p{p},{dx}"}.write(t)
	set, err := openAs(t, dir, flagsIn("--file-column patient"), false)
	if err != nil || set.LabelTable != "cases.csv" {
		t.Fatal(set, err)
	}
	checkCases(t, set, patientOf)
}

// TestTablesAboutClassesLeaveTheFolders: a row for each folder may also describe a class.
func TestTablesAboutClassesLeaveTheFolders(t *testing.T) {
	for header, row := range map[string]string{"id,name": "{p},kind {p}", "epoch,loss": "{p},0.{n}"} {
		dir, _ := clinic{images: "{p}/a{n}.png", header: header, row: row}.write(t)
		if set, err := openAs(t, dir, reading.Reading{}, false); err != nil || set.Manifest.Classes != cases || set.Warnings != nil {
			t.Errorf("%s: %v, %v", header, offered(set, err), err)
		}
	}
}

// TestARunningNumberBesideFileNamesIsNoKey: the numbers also occur in the names, but of other rows.
func TestARunningNumberBesideFileNamesIsNoKey(t *testing.T) {
	files, table := petFiles{}, "number,file,label"
	for p := 1; p <= cases; p++ {
		for _, folder := range []string{"", "small/"} {
			files[fmt.Sprintf("%d/%sscan_%d.png", p%2, folder, p)] = datafiles.Grey(t, 2, 2, byte(len(files)))
		}
		table += fmt.Sprintf("\n%d,scan_%d.png,%s", cases+1-p, p, diagnosisOf(p))
	}
	files["cases.csv"] = []byte(table)
	_, err := openAs(t, datafiles.Write(t, files), reading.Reading{}, false)
	if got := fmt.Sprint(err); !strings.Contains(got, "--labels cases.csv --exclude '**/small'") || strings.Contains(got, "--file-column number") {
		t.Error(got)
	}
}

// TestAStopAsksAllThatTheNextCommandNeeds: one answer to each question gives the set, without a warning.
func TestAStopAsksAllThatTheNextCommandNeeds(t *testing.T) {
	dir, patientOf := clinic{images: "eyes/{p}_l.png eyes/{p}_r.png", header: "left,right,site,dx", row: "{p}_l.png,{p}_r.png,{site},{dx}"}.write(t)
	_, err := openAs(t, dir, reading.Reading{}, false)
	r := choiceWith(t, err, "--label-column dx")
	ambiguity, _ := errors.AsType[*reading.Ambiguity](err)
	if len(ambiguity.Also) != 1 {
		t.Fatal(err)
	}
	set, err := openAs(t, dir, r.With(ambiguity.Also[0].Choices[0].Add), false)
	if err != nil {
		t.Fatal(err)
	}
	checkCases(t, set, patientOf)
}

func TestAStopAlsoAsksAboutSplits(t *testing.T) {
	const rows = ":file,kind,site|{nn}.png,{pet},s{part}"
	_, err := openAs(t, laidOut(t, "img/{nn}.png", "0-8 treino.csv"+rows, "8-12 teste.csv"+rows), reading.Reading{}, false)
	if got := fmt.Sprint(err); !strings.Contains(got, "--label-column kind") || !strings.Contains(got, "--train-from treino.csv --test-from teste.csv") {
		t.Error(got)
	}
}

// TestAClassMayBeCalledLikeLabels: a released run has read one column, and its job file still does.
func TestAClassMayBeCalledLikeLabels(t *testing.T) {
	files, table := petFiles{}, "file,good,missing label,scratch"
	for i := range 12 {
		files[fmt.Sprint(i, ".png")], table = datafiles.Grey(t, 2, 2, byte(i)), table+fmt.Sprint("\n", i, ".png,", []string{"1,0,0", "0,1,0", "0,0,1"}[i%3])
	}
	files["a.csv"] = []byte(table)
	dir := datafiles.Write(t, files)
	set := mustOpen(t, dir, data.Options{})
	var recorded reading.Reading
	recorded.LabelColumn = set.LabelColumn
	for r, want := range map[reading.Reading]int{{}: 2, recorded: 3} {
		if again, err := openAs(t, dir, r, true); err != nil || again.Manifest.Classes != want || set.Manifest.Classes != 3 {
			t.Errorf("%q at first; a record with %q does not give %d classes: %v", set.Manifest.ClassNames, r, want, err)
		}
	}
}

func TestAnObjectOfRecordsIsOffered(t *testing.T) {
	files, records := petFiles{}, []string{}
	for i := range 8 {
		files[fmt.Sprint("images/", i, ".png")] = datafiles.Grey(t, 2, 2, byte(20*i))
		records = append(records, fmt.Sprintf(`"k%d": {"path": "images/%[1]d.png", "kind": %q}`, i, diagnosisOf(i)))
	}
	files["modules.json"] = []byte("{" + strings.Join(records, ", ") + "}")
	dir := datafiles.Write(t, files)
	_, err := openAs(t, dir, reading.Reading{}, false)
	if set, err := openAs(t, dir, choiceWith(t, err, "--labels modules.json"), false); err != nil || !slices.Equal(set.Manifest.ClassNames, []string{"ill", "well"}) {
		t.Error(set, err)
	}
}

func TestErrorsOfFormulasAreNoClasses(t *testing.T) {
	dir := laidOut(t, "img/{nn}.png", "!img/x.png", "!img/y.png", "0-1 b.csv=file,label\n00.png,a\n01.png,b\n03.png,a\n04.png,b\n02.png,NA\nx.png,#DIV/0!\ny.png,#WERT!")
	r := flagsIn("--labels b.csv")
	_, err := openAs(t, dir, r, false)
	if set, err := openAs(t, dir, r.With(choiceWith(t, err, "left out")), false); err != nil || !slices.Equal(set.Manifest.ClassNames, []string{"a", "b"}) {
		t.Error(set, err)
	}
	if set, err := openAs(t, dir, r, true); err != nil || set.Manifest.Classes != 4 {
		t.Errorf("a released job file loses its classes: %v", err)
	}
}
