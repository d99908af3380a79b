package data

import (
	"encoding/csv"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/data/dataset"
	"convoy/internal/formats/csvout"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// listed returns the rows of a set's list of images by their files, with the cells by their headings.
func listed(t *testing.T, set *Set) map[string]map[string]string {
	t.Helper()
	f, err := os.Create(filepath.Join(t.TempDir(), "images.csv"))
	if err != nil {
		t.Fatal(err)
	}
	if err := core.WriteImageList(t.Context(), set, f, true); err != nil || f.Close() != nil {
		t.Fatal(err)
	}
	content, err := os.ReadFile(f.Name())
	if err != nil {
		t.Fatal(err)
	}
	table, err := csv.NewReader(strings.NewReader(strings.TrimPrefix(string(content), csvout.Mark))).ReadAll()
	if err != nil {
		t.Fatal(err)
	}
	rows, reasons := map[string]map[string]string{}, map[string]int{}
	for _, cells := range table[1:] {
		if rows[cells[0]] != nil {
			t.Errorf("%s is listed twice", cells[0])
		}
		row := map[string]string{}
		for i, heading := range table[0] {
			row[heading] = cells[i]
		}
		if rows[cells[0]] = row; row["split"] == "left_out" {
			reasons[row["reason"]]++
		}
	}
	if counted := core.AccountOf(set).LeftOut; !maps.Equal(counted, reasons) {
		t.Errorf("the account has %v, and the list %v", counted, reasons)
	}
	return rows
}

func TestEveryImageIsAccountedFor(t *testing.T) {
	folders := joined(numbered(t, "cat/%d.png", 0, 10), numbered(t, "dog/%d.png", 10, 20))
	splits := joined(numbered(t, "train/cat/%d.png", 0, 4), numbered(t, "train/dog/%d.png", 4, 8), numbered(t, "test/cat/%d.png", 8, 10), numbered(t, "test/dog/%d.png", 10, 12))
	withVal := joined(splits, numbered(t, "val/cat/%d.png", 12, 14), numbered(t, "val/dog/%d.png", 14, 15))
	flat := joined(numbered(t, "images/%d.png", 0, 20), tableOf("labels.csv", "file,label", 0, 20, "%d.png,cat", "%d.png,dog"))
	for name, c := range map[string]struct {
		files           map[string][]byte
		o               Options
		want, cautioned string
	}{
		"nothing":               {folders, Options{}, "map[]", ""},
		"beside the splits":     {joined(splits, numbered(t, "cat/%d.png", 0, 2), numbered(t, "Dog/may/%d.png", 30, 31)), Options{}, "map[beside_splits:3]", "beside_splits"},
		"an unused folder":      {joined(splits, numbered(t, "more/%d.png", 30, 39)), Options{}, "map[other:9]", "other"},
		"a second train folder": {joined(splits, numbered(t, "train_2/cat/%d.png", 30, 39), numbered(t, "train_2/dog/%d.png", 40, 49)), Options{}, "map[other:18]", "other"},
		"an unknown class":      {joined(withVal, numbered(t, "val/fox/%d.png", 30, 31)), Options{}, "map[unknown_class:4]", "unknown_class"},
		"no validation":         {withVal, Options{Val: job.ValidationNone}, "map[unused_split:3]", ""},
		"another test":          {withVal, Options{TestSplit: "val"}, "map[unused_split:4]", ""},
		"a table's validation": {
			joined(flat, tableOf("labels.csv", "file,label,split", 0, 20, "%d.png,cat,train", "%d.png,dog,train", "%d.png,cat,test", "%d.png,dog,val")),
			Options{Val: job.ValidationNone},
			"map[unused_split:5]", "",
		},
		"named splits":      {joined(splits, numbered(t, "more/%d.png", 30, 39)), Options{Layout: job.Layout{TrainFrom: "train"}}, "map[outside_splits:9]", ""},
		"unsorted":          {joined(folders, numbered(t, "convoy-unfamiliar/%d.png", 30, 32)), Options{}, "map[unsorted:2]", ""},
		"--exclude":         {folders, Options{Layout: job.Layout{Exclude: "1?.png,cat/1.png", Corrections: job.TableNone}, Whole: true}, "map[excluded_by_flag:11]", ""},
		"a correction":      {joined(folders, map[string][]byte{"convoy-corrections.csv": []byte("file,label,exclude\ncat/1.png,,yes\n")}), Options{}, "map[excluded:1]", "excluded"},
		"broken":            {joined(folders, map[string][]byte{"cat/x.png": nil}), Options{SkipBroken: true}, "map[unreadable:1]", "unreadable"},
		"masks and figures": {joined(flat, numbered(t, "masks/%d.png", 0, 20), numbered(t, "docs/figure%d.png", 0, 3)), Options{}, "map[derived:20 figure:3]", ""},
		"a competition":     {joined(flat, numbered(t, "test/%d.png", 30, 40)), Options{}, "map[withheld_label:10]", ""},
		"no rows":           {joined(flat, numbered(t, "images/%d.png", 30, 33)), Options{}, "map[no_row:3]", "no_row"},
	} {
		t.Run(name, func(t *testing.T) {
			dir := datafiles.Write(t, c.files)
			images := slices.DeleteFunc(slices.Sorted(maps.Keys(c.files)), func(name string) bool { return !strings.HasSuffix(name, ".png") })
			sets := []*Set{mustStream(t, dir, c.o)}
			if !c.o.Whole {
				sets = append(sets, mustStream(t, mustImport(t, dir, c.o), Options{}))
			}
			for _, set := range sets {
				if got := slices.Sorted(maps.Keys(listed(t, set))); !slices.Equal(got, images) {
					t.Errorf("listed %q, want %q", got, images)
				}
				got, cautioned := fmt.Sprint(core.AccountOf(set).LeftOut), strings.Join(core.LeftOutReasons(set), " ")
				if got != c.want || cautioned != c.cautioned {
					t.Errorf("left out %s with a caution for %q, want %s and %q", got, cautioned, c.want, c.cautioned)
				}
			}
		})
	}
}

// A reader that loses an image without a word must not hide it.
func TestALostImageShows(t *testing.T) {
	dir := datafiles.Write(t, joined(numbered(t, "cat/%d.png", 0, 10), numbered(t, "dog/%d.png", 10, 20)))
	losing := func(o dataset.Options) (dataset.Set, error) {
		files, err := readerOf(t.Context(), "album", dir)(o)
		files.Train.Labels, files.Train.Files = files.Train.Labels[:19], files.Train.Files[:19]
		return files, err
	}
	set, err := core.FromFiles(t.Context(), "album", losing, Options{}, 1<<20)
	if err != nil {
		t.Fatal(err)
	}
	if got := leftOutOf(set); got != "other 1 such as dog/19.png" {
		t.Errorf("left out %q", got)
	}
}

func TestTheListHasLabelsAndTheirOrigins(t *testing.T) {
	images := numbered(t, "%d.png", 0, 12)
	cells := func(files map[string][]byte, o Options, file string, headings ...string) (got []string) {
		t.Helper()
		row := listed(t, mustStream(t, datafiles.Write(t, files), o))[file]
		for _, heading := range headings {
			got = append(got, row[heading])
		}
		return got
	}
	want := func(got []string, cells ...string) {
		t.Helper()
		if !slices.Equal(got, cells) {
			t.Errorf("got %q, want %q", got, cells)
		}
	}
	tables := joined(images, tableOf("train.csv", "file,label,who", 0, 8, "%d.png,cat,=anna", "%d.png,dog,bo"), tableOf("test.csv", "file,label,who", 8, 12, "%d.png,cat,cy", "%d.png,dog,di"),
		map[string][]byte{"convoy-corrections.csv": []byte("file,label\n1.png,cat\n")})
	grouped := Options{Table: job.Table{GroupColumn: "who"}}
	want(cells(tables, grouped, "0.png", "label", "label_from", "split", "group", "new"), "cat", "the column label of train.csv", "train", "'=anna", "")
	want(cells(tables, grouped, "1.png", "label", "label_from"), "cat", "a correction")
	want(cells(tables, grouped, "9.png", "label", "label_from", "split"), "dog", "the column label of test.csv", "test")
	several := joined(images, tableOf("labels.csv", "file,label", 0, 12, "%d.png,cat;dog", "%d.png,dog", "%d.png,cat"))
	want(cells(several, Options{Table: job.Table{Separator: ";"}}, "3.png", "label"), "cat|dog")
	numbers := joined(images, tableOf("labels.csv", "file,age,mass", 0, 12, "%d.png,-%[1]d.5,1%[1]d"))
	want(cells(numbers, Options{Table: job.Table{TargetColumn: "age"}}, "3.png", "label"), "-3.5")
	want(cells(numbers, Options{Table: job.Table{TargetColumn: "age,mass"}}, "3.png", "label"), "age=-3.5|mass=13")
	odd := joined(numbered(t, "=1+1/a,%d.png", 0, 4), numbered(t, "Vögel/%d.png", 4, 8))
	want(cells(odd, Options{}, "./=1+1/a,2.png", "label", "label_from"), "'=1+1", "the folder names")
}

func TestRowsKeepTheirIndexThroughTheSplits(t *testing.T) {
	const n = 40
	pixels, labels := make([]byte, n*4), make([]byte, n)
	for i := range n {
		pixels[4*i], labels[i] = byte(i), byte(i%2)
	}
	dir := datafiles.Write(t, joined(numbered(t, "cover%d.png", 0, 1),
		map[string][]byte{"x_train.npy": datafiles.NPY("|u1", false, pixels, n, 2, 2), "y_train.npy": datafiles.NPY("|u1", false, labels, n)}))
	set, err := mustStream(t, dir, Options{}).WithValidation(t.Context(), job.ValidationUnit/5, nil)
	if err != nil {
		t.Fatal(err)
	}
	rows, image := listed(t, set), make([]byte, 4)
	for split, cell := range map[string]string{Train: "train", Val: "validation", Test: "test"} {
		for i := range set.Manifest.Len(split) {
			label := set.Split(split).Example(i, image)
			if row := rows[fmt.Sprintf("train[%d]", image[0])]; row["split"] != cell || row["label"] != fmt.Sprint(label) {
				t.Errorf("image %d is in %s with the label %d, and listed as %v", image[0], split, label, row)
			}
		}
	}
	if len(rows) != n+1 || rows["cover0.png"]["reason"] != "other_source" || set.Manifest.Val == 0 {
		t.Errorf("%d rows for %+v", len(rows), set.Manifest)
	}
}

func TestUnlabelledImagesAreListedOnce(t *testing.T) {
	dir := datafiles.Write(t, joined(numbered(t, "%d.png", 0, 25), tableOf("labels.csv", "file,label", 0, 20, "%d.png,cat", "%d.png,dog"),
		map[string][]byte{"again.png": datafiles.PNG(t, scene(24, 8, 8))}))
	set, _, err := WithUnlabelled(t.Context(), mustStream(t, dir, Options{}), dir, Options{})
	if err != nil {
		t.Fatal(err)
	}
	rows := listed(t, set)
	if len(rows) != 26 || len(set.LeftOut) > 0 || rows["22.png"]["label_from"] != "the teacher" || rows["again.png"]["reason"] != "duplicate" {
		t.Errorf("listed %v, and cautioned of %v", rows, set.LeftOut)
	}
}
