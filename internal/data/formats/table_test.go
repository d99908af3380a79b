package formats_test

import (
	"fmt"
	"maps"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// The pets are twelve images, as in the Parquet files of the tests. Even ones show dogs. The last four
// are for the test.

type petFiles = map[string][]byte

// perPet fills in a pattern for the pets from first up to end. {n} is the pet's number, {pet} its class,
// {split} its split, and {cat} and {dog} are 1 or 0.
func perPet(pattern string, first, end int) (list []string) {
	for i := first; i < end; i++ {
		list = append(list, strings.NewReplacer(
			"{n}", fmt.Sprint(i), "{nn}", fmt.Sprintf("%02d", i), "{pet}", []string{"dog", "cat"}[i%2], "{split}", []string{"train", "test"}[i/8],
			"{cat}", fmt.Sprint(i%2), "{dog}", fmt.Sprint(1-i%2), "{other}", fmt.Sprint(i^1), "{half}", fmt.Sprint(i/2),
		).Replace(pattern))
	}
	return list
}

func petRows(header, pattern string, first, end int) []byte {
	return []byte(header + "\n" + strings.Join(perPet(pattern, first, end), "\n") + "\n")
}

// pets adds the first n images to other files.
func pets(t *testing.T, pattern string, n int, others petFiles) petFiles {
	files := petFiles{}
	for i, path := range perPet(pattern, 0, n) {
		files[path] = datafiles.Grey(t, 2, 2, byte(10+20*i))
	}
	maps.Copy(files, others)
	return files
}

// petCase is a set's files, and what reading them says in its notes or its error.
type petCase struct {
	files petFiles
	named string
	o     data.Options
	says  []string
}

func (c petCase) open(t *testing.T) (*data.Set, error) {
	set, err := data.Stream(t.Context(), "pets", filepath.Join(datafiles.Write(t, c.files), c.named), c.o)
	if err == nil {
		t.Cleanup(func() { _ = set.Close() })
	}
	return set, err
}

// sameAsFolders checks that each case gives the digest that the first n pets have in folders.
func sameAsFolders(t *testing.T, pattern string, n int, cases map[string]petCase) {
	want, err := petCase{files: pets(t, pattern, n, nil)}.open(t)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range cases {
		t.Run(name, func(t *testing.T) {
			set, err := c.open(t)
			if err != nil {
				t.Fatal(err)
			}
			if set.Manifest.Digest() != want.Manifest.Digest() {
				t.Errorf("another set: %+v, with the notes %q", set.Manifest, set.Notes)
			}
			datafiles.CheckError(t, fmt.Errorf("%s", filepath.ToSlash(strings.Join(set.Notes, "\n"))), c.says)
		})
	}
}

func table(t job.Table) data.Options { return data.Options{Table: t} }

func TestTablesWithSplits(t *testing.T) {
	roboflow := func(first, end int) []byte { return petRows("filename, cat, dog", "{n}.png, {cat}, {dog}", first, end) }
	jsonl := func(first, end int) []byte {
		return petRows("", `{"file_name": "{n}.png", "label": "{pet}"}`, first, end)
	}
	byID := func(first, end int) []byte { return petRows("image_id,breed", "{n},{pet}", first, end) }
	sameAsFolders(t, "{split}/{pet}/{nn}.png", 12, map[string]petCase{
		"Roboflow":     {files: pets(t, "{split}/{n}.png", 12, petFiles{"train/_classes.csv": roboflow(0, 8), "test/_classes.csv": roboflow(8, 12)})},
		"imagefolder":  {files: pets(t, "x/{split}/{n}.png", 12, petFiles{"x/train/metadata.jsonl": jsonl(0, 8), "x/test/metadata.jsonl": jsonl(8, 12)})},
		"at the top":   {files: pets(t, "data/{split}/{n}.png", 12, petFiles{"metadata.csv": petRows("file_name,label", "data/{split}/{n}.png,{pet}", 0, 12)})},
		"val is test":  {files: pets(t, "images/{nn}.png", 12, petFiles{"train.csv": byID(0, 8), "val.csv": byID(8, 12)})},
		"split column": {files: pets(t, "{n}.png", 12, petFiles{"a.tsv": petRows("Usage\tKind\tFile", "{split}\t{pet}\t{n}.PNG", 0, 12)}), says: []string{"splits in Usage"}},
		"over folders": {
			files: pets(t, "{split}_{dog}/{n}.png", 12, petFiles{"train.csv": byID(0, 8), "test.csv": byID(8, 12), "old.csv": nil}),
			o:     table(job.Table{Path: "train.csv"}), says: []string{"old.csv is not used"},
		},
		"Parquet": {files: petFiles{
			"README.md": nil, "assets/figure.png": datafiles.Grey(t, 3, 3, 0), "data/test-00000-of-00001.parquet": parquetFile(t, "test"),
			"data/train-00000-of-00003.parquet": parquetFile(t, "first"), "data/train-00001-of-00003.parquet": parquetFile(t, "second"),
		}, says: []string{"only 2 of the 3 files"}},
		"Parquet in folders": {files: petFiles{"default/train/0000.parquet": parquetFile(t, "zstd"), "default/test/0000.parquet": parquetFile(t, "test")}},
	})
}

func TestTablesWithoutSplits(t *testing.T) {
	labels, swapped := petRows("id,label", "{n},{pet}", 0, 8), petRows("id,label", "{n},{cat}", 0, 8)
	sameAsFolders(t, "{pet}/{n}.png", 8, map[string]petCase{
		"Kaggle": {files: pets(t, "{split}_images/{n}.png", 12, petFiles{
			"train.csv": labels, "test.csv": petRows("id", "{n}", 8, 12), "sample_submission.csv": petRows("id,label", "{n},cat", 8, 12),
			"test_images/1.png": datafiles.Grey(t, 2, 2, 0),
		}), says: []string{"test.csv is not used: it has no labels", "sample_submission.csv is not used", "5 images without a row"}},
		"other machine": {files: pets(t, "images/é{n}.png", 8, petFiles{"a.csv": petRows("", `C:\Ann\pics\E`+"\u0301{n}.png;{pet}", 0, 8)})},
		"beside masks":  {files: pets(t, "images/{n}.png", 8, petFiles{"labels.csv.gz": datafiles.Gzip(t, labels), "masks/1.png": datafiles.Grey(t, 2, 2, 0)})},
		"named":         {files: pets(t, "images/{n}.png", 8, petFiles{"a.csv": labels, "b.csv": swapped}), named: "a.csv"},
		"missing": {
			files: pets(t, "images/{n}.png", 8, petFiles{"labels.csv": append(slices.Clip(labels), "9,ox\n"...)}),
			o:     data.Options{SkipBroken: true},
		},
		"folders first":   {files: pets(t, "{pet}/{n}.png", 8, petFiles{"labels.csv": swapped}), says: []string{"labels.csv is not used", "--labels labels.csv"}},
		"folders, told":   {files: pets(t, "{pet}/{n}.png", 8, petFiles{"labels.csv": swapped}), o: table(job.Table{Path: job.TableNone})},
		"workbook":        {files: pets(t, "{pet}/{n}.png", 8, petFiles{"labels.xlsx": nil}), says: []string{"labels.xlsx is not used"}},
		"Parquet's name":  {files: petFiles{"test.parquet": parquetFile(t, "gzip"), "other.parquet": nil}, named: "test.parquet"},
		"Parquet's paths": {files: pets(t, "images/{n}.png", 8, petFiles{"metadata.parquet": parquetFile(t, "paths")})},
		"hidden labels": {
			files: petFiles{"train.parquet": parquetFile(t, "two"), "test.parquet": parquetFile(t, "hidden")},
			o:     table(job.Table{LabelColumn: "fine_label"}), says: []string{"test.parquet"},
		},
	})
}

func TestLabelTableErrors(t *testing.T) {
	labels := petRows("id,label", "{n},{pet}", 0, 8)
	with := func(files petFiles) petFiles { return pets(t, "images/{n}.png", 8, files) }
	plus := func(rows string) petFiles { return with(petFiles{"labels.csv": append(slices.Clip(labels), rows...)}) }
	for name, c := range map[string]petCase{
		"missing":      {files: plus("9,cat\n"), says: []string{"1 of 9 rows", `"9" in row 10 of labels.csv`, "--skip-broken"}},
		"all missing":  {files: with(petFiles{"a.csv": petRows("", "x{n}.png,{pet}", 0, 8)}), says: []string{"8 of 8 rows", "names such as"}},
		"ambiguous":    {files: with(petFiles{"labels.csv": labels, "images/1.jpg": nil}), says: []string{"row 3 of labels.csv", "1.jpg", "1.png"}},
		"other folder": {files: pets(t, "{pet}/{n}.png", 8, petFiles{"a.csv": petRows("", "cat/{n}.png,{pet}", 0, 8)}), o: table(job.Table{Path: "a.csv"}), says: []string{"4 of 8 rows"}},
		"lost folder":  {files: with(petFiles{"a.csv": []byte("cat/1.png,cat\ndog/1.png,dog\n")}), says: []string{"add the missing folder"}},
		"two tables":   {files: with(petFiles{"a.csv": labels, "b.csv": petRows("id,label", "{n},{half}", 0, 8)}), says: []string{"a.csv", "b.csv", "--labels"}},
		"two splits":   {files: with(petFiles{"train.csv": labels, "test.csv": labels}), says: []string{"in different splits"}},
		"unseen class": {files: with(petFiles{"train.csv": petRows("id,label", "{n},{pet}", 0, 7), "test.csv": []byte("id,label\n7,ox")}), says: []string{"the class ox"}},
		"wrong split":  {files: with(petFiles{"a.csv": petRows("id,label,split", "{n},{pet},fold{cat}", 0, 8)}), says: []string{`"fold0" in the column split`, "--split-column none"}},
		"no such file": {files: plus(""), o: table(job.Table{Path: "lables.csv"}), says: []string{"no such file", "are: labels.csv"}},
		"workbook":     {files: with(petFiles{"labels.xlsx": []byte("PK\x03\x04")}), says: []string{"labels.xlsx", "damaged workbook"}},
		"no folders":   {files: plus(""), o: table(job.Table{Path: job.TableNone}), says: []string{"not the name of a class"}},
		"not images":   {files: datafiles.TinyCIFAR10(), o: table(job.Table{LabelColumn: "a"}), says: []string{"format cifar10", "--labels"}},
		"two labels":   {files: petFiles{"a.parquet": parquetFile(t, "two")}, says: []string{"fine_label", "coarse_label", "--label-column"}},
		"two sets":     {files: petFiles{"a/train-0.parquet": parquetFile(t, "first"), "b/train-0.parquet": parquetFile(t, "second")}, says: []string{"several data sets"}},
		"pointer":      {files: petFiles{"data/train.parquet": []byte("version https://git-lfs.github.com/spec/v1\n")}, says: []string{"train.parquet", "git lfs pull"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := c.open(t)
			datafiles.CheckError(t, err, c.says)
		})
	}
}

// TestSeveralLabels: a list in Parquet, lists in JSON and a column for each class give one set.
func TestSeveralLabels(t *testing.T) {
	var first *data.Set
	for _, files := range []petFiles{
		{"a.parquet": parquetFile(t, "several")},
		pets(t, "{n}.png", 5, petFiles{"a.csv": []byte("id,dog,cat,\"tench, Tinca\"\n0,1,1,0\n1,0,0,0\n3,0,0,1\n4,0,1,0\n")}),
		pets(t, "{n}.png", 5, petFiles{"a.jsonl": []byte(`{"id":0,"tags":["dog","cat"]}{"id":1,"tags":[]}{"id":3,"tags":["tench, Tinca"]}{"id":4,"tags":"cat"}`)}),
	} {
		set, err := petCase{files: files, o: data.Options{Whole: true}}.open(t)
		if err != nil {
			t.Fatal(err)
		}
		if first == nil {
			first = set
		}
		if m := set.Manifest; fmt.Sprint(m.ClassNames, m.LabelSets) != "[cat dog tench, Tinca] [[] [0] [0 1] [2]]" || m.Digest() != first.Manifest.Digest() {
			t.Errorf("%+v", m)
		}
	}
}

// TestTableToEvaluate: a set that is only evaluated may have one class, but its folder is not that class.
func TestTableToEvaluate(t *testing.T) {
	files := pets(t, "new/{n}.png", 4, petFiles{"labels.csv": petRows("id,label", "{n},{pet}", 0, 4)})
	set, err := petCase{files: files, o: data.Options{Whole: true}}.open(t)
	if err != nil || !slices.Equal(set.Manifest.ClassNames, []string{"cat", "dog"}) {
		t.Errorf("%+v, %v", set, err)
	}
}
