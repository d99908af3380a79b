package data_test

import (
	"archive/zip"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/formats/corrections"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
	"convoy/job"
)

const (
	fixes = "file,label,exclude\ntrain/cat/0.pgm,dog\ntrain/cat/1.pgm,cat\ntrain/dog/2.pgm,,yes\ntest/dog/0.pgm,cat\n"
	// afterFixes has the images whose labels are not their folders', and how many are left.
	afterFixes = "[cat dog] 11 [test/dog/0.pgm=cat train/cat/0.pgm=dog]"
)

func putFile(t *testing.T, path, content string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(content), 0o644)); err != nil {
		t.Fatal(err)
	}
}

// inPets works in a folder with the set pets, which has four training and two test images of each class.
func inPets(t *testing.T) {
	t.Chdir(t.TempDir())
	for i := range 12 {
		split, n := "train", i/2
		if n >= 4 {
			split, n = "test", n-4
		}
		putFile(t, fmt.Sprintf("pets/%s/%s/%d.pgm", split, []string{"cat", "dog"}[i%2], n), "P5 2 2 255\n"+string([]byte{byte(9 * i), 1, 2, 3}))
	}
}

func openCorrected(t *testing.T, dir string, o data.Options) (set *data.Set, labels string) {
	t.Helper()
	set, err := data.OpenWith(t.Context(), "pets", dir, o)
	if err != nil {
		t.Fatal(err)
	}
	m, changed := set.Manifest, []string{}
	for _, split := range []string{data.Train, data.Test} {
		files, _ := set.Files(split)
		for i, file := range files {
			var names []string
			for _, class := range m.ClassesOf(set.Split(split).Example(i, make([]byte, m.ImageBytes()))) {
				names = append(names, m.ClassNames[class])
			}
			if label := strings.Join(names, "|"); label != filepath.Base(filepath.Dir(file)) {
				changed = append(changed, file+"="+label)
			}
		}
	}
	slices.Sort(changed)
	return set, fmt.Sprint(m.ClassNames, m.Train+m.Test, changed)
}

func TestCorrectionsAmendEveryFormOfASet(t *testing.T) {
	inPets(t)
	if _, err := data.ImportFiles(t.Context(), "pets", "pets", "imported", data.Options{}); err != nil {
		t.Fatal(err)
	}
	putFile(t, "imported/"+corrections.FileName, fixes)
	putFile(t, "pets/"+corrections.FileName, fixes)
	putFile(t, "pets/train/dog/2.pgm", "broken, but excluded")
	packed, err := os.Create("pets.zip")
	if err != nil {
		t.Fatal(err)
	}
	w := zip.NewWriter(packed)
	if err := errors.Join(w.AddFS(os.DirFS("pets")), w.Close(), packed.Close()); err != nil {
		t.Fatal(err)
	}
	for _, dir := range []string{"pets", "pets.zip", "imported", s3test.Start(t).PutFolder("pets", "pets")} {
		set, labels := openCorrected(t, dir, data.Options{})
		if labels != afterFixes || len(set.Warnings) > 0 || !strings.Contains(strings.Join(set.Notes, "\n"), "2 images relabelled, 1 image left out") {
			t.Errorf("%s: %s, %v, %v", dir, labels, set.Notes, set.Warnings)
		}
	}
	if _, labels := openCorrected(t, "pets/test", data.Options{Whole: true}); labels != "[cat dog] 4 [dog/0.pgm=cat]" {
		t.Errorf("a folder of the set: %s", labels)
	}
	if _, labels := openCorrected(t, "imported", data.Options{Layout: job.Layout{Corrections: job.TableNone}}); labels != "[cat dog] 12 []" {
		t.Errorf("without corrections: %s", labels)
	}
}

func TestTheOuterTableOfCorrectionsCounts(t *testing.T) {
	inPets(t)
	putFile(t, "pets/train/"+corrections.FileName, "file,label\ncat/0.pgm,dog\ncat/1.pgm,dog\n")
	putFile(t, "pets/"+corrections.FileName, "file,label\ntrain/cat/1.pgm,cat\n")
	if _, labels := openCorrected(t, "pets", data.Options{}); labels != "[cat dog] 12 [train/cat/0.pgm=dog]" {
		t.Error(labels)
	}
}

func TestANamedTableOfCorrectionsIsNotReadAsLabels(t *testing.T) {
	inPets(t)
	putFile(t, "pets/labels.csv", fixes)
	set, labels := openCorrected(t, "pets", data.Options{Layout: job.Layout{Corrections: "pets/labels.csv"}})
	if labels != afterFixes || len(set.Warnings) > 0 {
		t.Error(labels, set.Warnings)
	}
}

func TestRecordedCorrectionsOutlastTheirTable(t *testing.T) {
	inPets(t)
	plain, _ := openCorrected(t, "pets", data.Options{})
	putFile(t, "pets/"+corrections.FileName, "file,label\ntrain/cat/1.pgm,cat\n")
	if confirmed, _ := openCorrected(t, "pets", data.Options{}); confirmed.Manifest.Digest() != plain.Manifest.Digest() || confirmed.Corrected != "" {
		t.Error("a confirmed label changes the set")
	}
	putFile(t, "pets/"+corrections.FileName, fixes)
	first, _ := openCorrected(t, "pets", data.Options{})
	for table, warnings := range map[string]int{fixes: 0, "file,label\ntrain/cat/3.pgm,dog\n": 1, "damaged": 0, "": 0} {
		putFile(t, "pets/"+corrections.FileName, table)
		again, _ := openCorrected(t, "pets", data.Options{Corrected: first.Corrected})
		before, _ := openCorrected(t, "pets", data.Options{Corrected: job.TableNone})
		if again.Manifest.Digest() != first.Manifest.Digest() || before.Manifest.Digest() != plain.Manifest.Digest() || len(again.Warnings) != warnings {
			t.Errorf("the table %q changes a recorded set, or gives %v", table, again.Warnings)
		}
	}
}

func TestCorrectionsOfSeveralLabels(t *testing.T) {
	inPets(t)
	table := "file,label\n"
	for i := range 4 {
		table += fmt.Sprintf("cat/%d.pgm,cat\ndog/%[1]d.pgm,dog%s\n", i, map[int]string{0: " cat", 1: " wet"}[i])
	}
	putFile(t, "labels.csv", table)
	putFile(t, "pets/train/"+corrections.FileName, "file,label\ncat/0.pgm,dog cat\ncat/1.pgm,dog|cat\ncat/2.pgm,\ndog/0.pgm,dog\ndog/1.pgm,dog\n")
	path, _ := filepath.Abs("labels.csv")
	set, labels := openCorrected(t, "pets/train", data.Options{Table: job.Table{Path: path, Separator: job.SeparatorSpace}})
	if want := "[cat dog] 8 [cat/0.pgm=cat|dog cat/1.pgm=cat|dog cat/2.pgm=]"; labels != want || len(set.Manifest.LabelSets) != 4 {
		t.Error(labels, set.Manifest.LabelSets)
	}
	putFile(t, "labels.csv", strings.ReplaceAll(table, " ", "|"))
	_, err := data.OpenWith(t.Context(), "pets", "pets/train", data.Options{Table: job.Table{Path: path, Separator: job.SeparatorSpace}, Layout: job.Layout{Corrections: job.TableNone}})
	datafiles.CheckError(t, err, []string{"--label-separator '|'", "--label-separator none"})
}

func TestLaterCorrectionsLeaveTheManifestAlone(t *testing.T) {
	inPets(t)
	putFile(t, "labels.csv", "file,label\ncat/0.pgm,cat\ncat/1.pgm,cat|dog\ndog/0.pgm,dog\ndog/1.pgm,dog\n")
	path, _ := filepath.Abs("labels.csv")
	set, _ := openCorrected(t, "pets/train", data.Options{Table: job.Table{Path: path, Separator: "|"}})
	table, err := corrections.Parse(strings.NewReader("file,label,exclude\ncat/0.pgm,wet|cat\ndog/0.pgm,,yes\ndog/1.pgm,cat|dog\n"), "fix.csv", corrections.Scope{})
	if err != nil {
		t.Fatal(err)
	}
	amended, err := core.Amended(t.Context(), set, "", []*corrections.Table{table}, nil)
	if err != nil {
		t.Fatal(err)
	}
	m, got := core.AmendedManifest(amended), map[string][]int32{}
	for _, split := range []string{data.Train, data.Test} {
		files, _ := set.Files(split)
		stored, _ := set.Labels(t.Context(), split)
		for i, file := range files {
			if label := core.LabelOf(amended, split, i, int(stored[i])); label != core.Excluded {
				got[file] = m.ClassesOf(label)
			}
		}
	}
	if want := "[cat dog wet] map[cat/0.pgm:[0 2] cat/1.pgm:[0 1] dog/1.pgm:[0 1]]"; fmt.Sprint(m.ClassNames, got) != want || amended.Manifest.Digest() != set.Manifest.Digest() {
		t.Error(m.ClassNames, got)
	}
}

func TestMistakenCorrections(t *testing.T) {
	inPets(t)
	allCats := "train/cat/0.pgm,dog\ntrain/cat/1.pgm,dog\ntrain/cat/2.pgm,dog\ntrain/cat/3.pgm,dog"
	for rows, want := range map[string]string{
		"train/cat/0.pgm,dgo":     `"dgo", which is not a class of the set (did you mean "dog"?)`,
		"train/cat/0.pgm,":        "has no label",
		"train/cat/0.pgm,cat|dog": "each image of this set has one",
		allCats:                   `no training image has the class "cat"`,
		"train/cat/9.pgm,dog":     "such as row 2 for train/cat/9.pgm",
		"train/cat/9.pgm,,yes":    "<nil> []", // it was deleted
		"old/0.pgm,dog":           "<nil> []", // it was moved
	} {
		putFile(t, "pets/"+corrections.FileName, "file,label,exclude\n"+rows)
		set, err := data.Open("pets", "pets")
		got := fmt.Sprint(err)
		if err == nil {
			got += " " + fmt.Sprint(set.Warnings)
		}
		if !strings.Contains(got, want) {
			t.Errorf("%q: %s, want %s", rows, got, want)
		}
	}
}
