package data_test

import (
	"fmt"
	"math/rand/v2"
	"os"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/formats/corrections"
	"convoy/job"
)

func noisePGM(seed, side int) string {
	pixels := make([]byte, side*side)
	_, _ = rand.NewChaCha8([32]byte{byte(seed)}).Read(pixels) // it never fails
	return fmt.Sprintf("P5 %d %[1]d 255\n%s", side, pixels)
}

// inZoo works in a folder with the set zoo, whose images 1 to 16 have duplicates, and with tables of other labels for it.
// The class bat has only three images.
func inZoo(t *testing.T) {
	t.Chdir(t.TempDir())
	table := "file,tags,size\n"
	for i := range 99 {
		class := []string{"ant", "cat", "dog"}[i%3]
		if i >= 96 {
			class = "bat"
		}
		file, seed := fmt.Sprintf("%s/p%d_%d.pgm", class, i%24, i), i
		if i > 30 && i <= 46 {
			seed -= 30
		}
		putFile(t, "zoo/"+file, noisePGM(seed, 12))
		table += fmt.Sprintf("%s,%s%s,%d\n", file, class, map[int]string{0: "|wet"}[i%5], i*37%101)
	}
	putFile(t, "labels.csv", table)
}

const (
	zooExclusions = "file,label,exclude\ncat/p1_1.pgm,,yes\ndog/p2_2.pgm,,yes\nant/p12_36.pgm,,yes\ndog/p2_50.pgm,,yes\n"
	zooFixes      = zooExclusions + "ant/p0_0.pgm,dog\ncat/p4_52.pgm,ant\ncat/p7_55.pgm,dog\nbat/p0_96.pgm,cat\nbat/p1_97.pgm,ant\nbat/p2_98.pgm,,yes\n"
)

// sidesOf returns the split or fold of each file, and its classes.
func sidesOf(t *testing.T, set *data.Set) (sides, labels map[string]string) {
	t.Helper()
	m := set.Manifest
	sides, labels = map[string]string{}, map[string]string{}
	for _, split := range []string{data.Train, data.Val, data.Test} {
		files, _ := set.Files(split)
		stored, err := set.Labels(t.Context(), split)
		if err != nil {
			t.Fatal(err)
		}
		for i, file := range files {
			if sides[file] = split; split == data.Train && m.FoldOf != nil {
				sides[file] = fmt.Sprint("fold ", m.FoldOf[i])
			}
			if m.NumberRows == 0 {
				labels[file] = m.NamesOfClasses()[m.ClassesOf(int(stored[i]))[0]]
			}
		}
	}
	return sides, labels
}

func TestCorrectionsMoveNoImage(t *testing.T) {
	inZoo(t)
	if _, err := data.ImportFiles(t.Context(), "zoo", "zoo", "imported", data.Options{}); err != nil {
		t.Fatal(err)
	}
	earlier, err := data.OpenWith(t.Context(), "zoo", "zoo", data.Options{Validation: 5000, Seed: 1})
	if err != nil {
		t.Fatal(err)
	}
	seen, err := core.Seen{}.With(t.Context(), earlier, nil)
	if err != nil {
		t.Fatal(err)
	}
	validated := func(s *data.Set) (*data.Set, error) { return s.WithValidation(t.Context(), 2000, nil) }
	folded := func(s *data.Set) (*data.Set, error) { return core.InFolds(t.Context(), s, data.Options{Folds: 3}) }
	updated := func(s *data.Set) (*data.Set, error) {
		after, err := s.After(t.Context(), seen, nil)
		if err != nil {
			return nil, err
		}
		return after.Divided(t.Context(), data.Options{})
	}
	tags := job.Table{Path: "labels.csv", LabelColumn: "tags", Separator: "|"}
	groups := job.Layout{GroupPattern: `p(\d+)_`}
	for name, c := range map[string]struct {
		dir, table string
		options    data.Options
		then       func(*data.Set) (*data.Set, error)
	}{
		"classes":             {"zoo", zooFixes, data.Options{Val: 2000}, nil},
		"photos":              {"zoo", zooFixes, data.Options{KeepAspect: true, FitHeight: 8, FitWidth: 8, FitFor: job.Input{Fit: job.FitCrop}}, validated},
		"groups":              {"zoo", zooFixes, data.Options{Layout: groups, Validation: 3000}, nil},
		"shuffled":            {"zoo", zooFixes, data.Options{Shuffle: true, Val: 2000}, nil},
		"several labels":      {"zoo", zooFixes, data.Options{Table: tags}, validated},
		"numbers":             {"zoo", zooExclusions, data.Options{Table: job.Table{Path: "labels.csv", TargetColumn: "size"}}, validated},
		"folds":               {"zoo", zooFixes, data.Options{Folds: 3}, folded},
		"folds of groups":     {"zoo", zooFixes, data.Options{Folds: 3, Layout: groups}, folded},
		"an update":           {"zoo", zooFixes, data.Options{}, updated},
		"imported":            {"imported", zooFixes, data.Options{}, validated},
		"imported, and folds": {"imported", zooFixes, data.Options{}, folded},
	} {
		t.Run(name, func(t *testing.T) {
			open := func(table string) *data.Set {
				putFile(t, c.dir+"/"+corrections.FileName, table)
				set, err := data.OpenWith(t.Context(), "zoo", c.dir, c.options)
				if err == nil && c.then != nil {
					set, err = c.then(set)
				}
				if err != nil {
					t.Fatal(err)
				}
				t.Cleanup(func() { _ = set.Close() }) // it was only read
				return set
			}
			before, _ := sidesOf(t, open(""))
			corrected := open(c.table)
			after, labels := sidesOf(t, corrected)
			for file, side := range after {
				if before[file] != side {
					t.Errorf("%s has moved from %s to %s", file, before[file], side)
				}
			}
			relabelled := c.table != zooFixes || labels["ant/p0_0.pgm"] == "dog" && labels["dog/p5_5.pgm"] == "dog"
			if len(after) != len(before)-strings.Count(c.table, "yes") || !relabelled {
				t.Errorf("the corrections leave %d of %d images, with the labels %v", len(after), len(before), labels)
			}
			c.options.Corrected = corrected.Corrected
			if open("").Manifest.Digest() != corrected.Manifest.Digest() {
				t.Error("the record gives another set")
			}
		})
	}
}

func TestAnExcludedImageOfAnotherSizeMovesNoImage(t *testing.T) {
	inZoo(t)
	putFile(t, "zoo/ant/odd.pgm", noisePGM(200, 20))
	open := func() (*data.Set, map[string]string) {
		set, err := data.OpenWith(t.Context(), "zoo", "zoo", data.Options{FitHeight: 16, FitWidth: 16})
		if err != nil {
			t.Fatal(err)
		}
		sides, _ := sidesOf(t, set)
		return set, sides
	}
	_, before := open()
	putFile(t, "zoo/"+corrections.FileName, "file,label,exclude\nant/odd.pgm,,yes\n")
	delete(before, "ant/odd.pgm")
	if set, after := open(); fmt.Sprint(after) != fmt.Sprint(before) || set.Manifest.Height != 12 {
		t.Errorf("images of %d pixels in %v, want %v", set.Manifest.Height, after, before)
	}
}

func TestExcludingAllTestImagesHoldsOthersOut(t *testing.T) {
	inZoo(t)
	set, err := data.Open("zoo", "zoo")
	if err != nil {
		t.Fatal(err)
	}
	tested, _ := set.Files(data.Test)
	putFile(t, "zoo/"+corrections.FileName, "file,label,exclude\n"+strings.Join(tested, ",,yes\n")+",,yes\n")
	if set, err = data.Open("zoo", "zoo"); err != nil || !strings.Contains(fmt.Sprint(set.Notes), "others are held out") {
		t.Error(set, err)
	}
}

// The digests are those of release 6.
func TestEarlierRecordsKeepTheirSplits(t *testing.T) {
	inZoo(t)
	putFile(t, "zoo/"+corrections.FileName, zooFixes)
	set, err := data.Open("zoo", "zoo")
	if err != nil {
		t.Fatal(err)
	}
	record, _ := corrections.ParseRecord(set.Corrected)
	if set, err = data.OpenWith(t.Context(), "zoo", "zoo", data.Options{Corrected: record.String(), Rules: job.FirstDataRules}); err != nil {
		t.Fatal(err)
	}
	if got := set.Manifest.Digest().String(); got != "0e857017a59e59ecb0f1df66cd66b3a51e1fa8e6a1d7c7925ff4c3b5ea2a3db5" || set.Corrected != record.String() || strings.Contains(fmt.Sprint(set.Warnings), "have changed") {
		t.Error(got, set.Corrected, set.Warnings)
	}
	inPets(t) // nothing is set aside, so a new job keeps its digest too
	putFile(t, "pets/"+corrections.FileName, fixes)
	if set, _ := openCorrected(t, "pets", data.Options{}); set.Manifest.Digest().String() != "6f6109e5326a3b7e22444fb48161184c11134eab4541249836000f35f9ecb82c" {
		t.Error(set.Manifest.Digest())
	}
}

func TestARowBelongsToItsPhoto(t *testing.T) {
	const file = "train/cat/0.pgm"
	move := func(to string) {
		putFile(t, "pets/"+to, "")
		if err := os.Rename("pets/"+file, "pets/"+to); err != nil {
			t.Fatal(err)
		}
	}
	replace := func() { putFile(t, "pets/"+file, "P5 2 2 255\nnew!") }
	for name, c := range map[string]struct {
		label        string
		change       func()
		labels, told string
	}{
		"in place":            {"dog", func() {}, "12 [train/cat/0.pgm=dog]", ""},
		"renamed":             {"dog", func() { move("train/cat/a.pgm") }, "12 [train/cat/a.pgm=dog]", ""},
		"renamed, path taken": {"dog", func() { move("test/cat/a.pgm"); replace() }, "13 [test/cat/a.pgm=dog]", ""},
		"moved to its class":  {"dog", func() { move("train/dog/a.pgm"); replace() }, "13 []", ""},
		"replaced":            {"dog", replace, "12 []", "not the photo that was corrected"},
		"moved to a third":    {"dog", func() { move("train/eel/a.pgm") }, "12 []", "a later change of the label overrules"},
		"excluded, renamed":   {"", func() { move("train/cat/a.pgm") }, "", "delete its row too"},
		"kept, then moved":    {"cat", func() { move("train/dog/a.pgm") }, "12 []", ""},
	} {
		inPets(t)
		place, err := corrections.Of("pets", "")
		if err == nil {
			err = place.Update(func(table *corrections.Table) error {
				content := corrections.OnDisk(func(file string) string { return "pets/" + file }).Content(file)
				table.Put(file, corrections.Correction{Labels: strings.Fields(c.label), Exclude: c.label == ""}, corrections.Basis{From: []string{"cat"}, Content: content})
				return nil
			})
		}
		if err != nil {
			t.Fatal(err)
		}
		c.change()
		set, labels := openCorrected(t, "pets", data.Options{})
		if told := fmt.Sprint(set.Warnings); !strings.HasSuffix(labels, c.labels) || !strings.Contains(told, c.told) || c.told == "" && told != "[]" {
			t.Errorf("%s: %s, %s", name, labels, told)
		}
	}
}

func TestALaterEditOverrulesAKeptLabel(t *testing.T) {
	inPets(t)
	putFile(t, "labels.csv", "file,label\ncat/0.pgm,dog\ncat/1.pgm,cat\ndog/0.pgm,dog\ndog/1.pgm,dog\n")
	putFile(t, "pets/train/"+corrections.FileName, "file,label,corrected_from\ncat/0.pgm,cat,cat\ndog/0.pgm,cat,hound\n")
	if _, labels := openCorrected(t, "pets/train", data.Options{Table: job.Table{Path: "labels.csv"}}); labels != "[cat dog] 4 [cat/0.pgm=dog dog/0.pgm=cat]" {
		t.Error(labels)
	}
}
