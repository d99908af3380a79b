package formats_test

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/parquet-go/parquet-go"

	"convoy/data"
	"convoy/internal/job/reading"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

func digestOf(t *testing.T, c petCase) string {
	t.Helper()
	set, err := c.open(t)
	if err != nil {
		t.Fatal(err)
	}
	return set.Manifest.Digest().String()
}

// answers returns the first advice that gives a digest, which is "" if none is needed, and the error without it.
func (c petCase) answers(t *testing.T, digest string) (flags []string, asked error) {
	set, asked := c.open(t)
	if asked == nil && set.Manifest.Digest().String() == digest {
		return []string{""}, nil
	}
	var choices []reading.Choice
	if ambiguity, is := errors.AsType[*reading.Ambiguity](asked); is {
		choices = ambiguity.Choices
	} else if asked == nil && len(set.Warnings) > 0 {
		choices = set.Warnings[0].Choices
	}
	for _, choice := range choices {
		c.o.Table, c.o.Layout = choice.Add.Table, choice.Add.Layout
		if set, err := c.open(t); err == nil && set.Manifest.Digest().String() == digest {
			return choice.Add.Arguments(), asked
		}
	}
	return nil, asked
}

// TestJoins: in each table, {other} is the number of an image of the other class, and {half} is shared by a cat and a dog.
func TestJoins(t *testing.T) {
	want := digestOf(t, petCase{files: pets(t, "{pet}/{n}.png", 8, nil)})
	for name, c := range map[string]struct{ files, header, row, flags string }{
		"uploads":         {"photos/{n}.png", "annotator,choice,id,image", "1,{pet},{other},/data/upload/3/f93ee7c{n}-{n}.png", ""},
		"renamed uploads": {"photos/my pet ({n}).png", "image,choice", "/data/upload/3/12345678-my_pet_{n}.png,{pet}", ""},
		"local files":     {"my photos/a {n}.png", "image,choice", "/data/local-files/?d=my%20photos/a%20{n}.png,{pet}", ""},
		"signed":          {"photos/{n}.png", "id,url,label", "{other},https://example.org/a/{n}.png?key=a/b,{pet}", ""},
		"a real percent":  {"photos/a%20{n}.png", "file,label", "a%20{n}.png,{pet}", ""},
		"masks":           {"images/{n}.png", "mask,scan,kind", "{other}.png,{n}.png,{pet}", ""},
		"two paths":       {"images/{n}.png", "file,match,label", "{other}.png,{n}.png,{pet}", "--file-column match"},
		"two numbers":     {"images/{n}.png", "id,shot,label", "{other},{n},{pet}", "--file-column shot"},
		"row numbers":     {"images/{n}.png", ",id,label", "{other},{n},{pet}", ""},
		"unknown paths":   {"images/{n}.png", "id,url,label", "{n},https://example.org/x{n}.png,{pet}", ""},
		"equal headings":  {"images/{n}.png", "file,file,2,label", "{other}.png,{n}.png,a,{pet}", "--file-column 02"},
		"a folder column": {"day{cat}/{half}.png", "file,visit,label", "{half}.png,day{cat},{pet}", ""},
		"a longer path":   {"day{cat}/{half}.png", "file,place,label", "{half}.png,day{cat}/{half}.png,{pet}", ""},
	} {
		set := petCase{files: pets(t, c.files, 8, petFiles{"a.csv": petRows(c.header, c.row, 0, 8)}), named: "a.csv"}
		if got, asked := set.answers(t, want); got == nil || strings.Join(got, " ") != c.flags {
			t.Errorf("%s: read by %q after %v, want %q", name, got, asked, c.flags)
		}
	}
}

// petParquet writes the pets into the files that a pattern names.
func petParquet[Row any](t *testing.T, pattern string, n int, row func(image []byte, pet string) Row) petFiles {
	rows, files := map[string][]Row{}, petFiles{}
	for i, path := range perPet(pattern, 0, n) {
		rows[path] = append(rows[path], row(datafiles.Grey(t, 2, 2, byte(10+20*i)), perPet("{pet}", i, i+1)[0]))
	}
	for path, rows := range rows {
		var b bytes.Buffer
		if err := parquet.Write(&b, rows); err != nil {
			t.Fatal(err)
		}
		files[path] = b.Bytes()
	}
	return files
}

func TestPartitions(t *testing.T) {
	type bare struct{ Image []byte }
	type whole struct {
		Image []byte
		Label string
	}
	images := func(pattern string, n int) petFiles {
		return petParquet(t, pattern, n, func(image []byte, _ string) bare { return bare{image} })
	}
	labelled := func(pattern string) petFiles {
		return petParquet(t, pattern, 12, func(image []byte, pet string) whole { return whole{image, pet} })
	}
	sameAsFolders(t, "{split}/{pet}/{nn}.png", 12, map[string]petCase{
		"by split":       {files: labelled("split={split}/0.parquet")},
		"by another key": {files: labelled("use={split}/0.parquet")},
		"in splits":      {files: labelled("{split}/day={half}/0.parquet"), says: []string{"other columns: day"}},
		"split first":    {files: images("split={split}/breed={pet}/0.parquet", 12)},
		"split last":     {files: images("t.parquet/a=1/b=2/c=3/label={pet}/split={split}/{nn}.parquet", 12)},
		"split in names": {files: images("label={pet}/{split}-0.parquet", 12)},
	})
	one := images("0", 4)["0"]
	files := petFiles{"_SUCCESS": nil, "label=train/0.parquet": one, "label=a%2Fb/0.parquet": one, "label=__HIVE_DEFAULT_PARTITION__/0.parquet": one}
	set, err := petCase{files: files, o: data.Options{Whole: true}}.open(t)
	if err != nil || !slices.Equal(set.Manifest.ClassNames, []string{"a/b", "train"}) || !strings.Contains(fmt.Sprint(set.Notes), "left out: 4 of 12") {
		t.Errorf("%+v, %v", set, err)
	}
}

func TestSeveralSetsInParquet(t *testing.T) {
	set := petCase{files: petFiles{"a/train.parquet": parquetFile(t, "first"), "b/train/0.parquet": parquetFile(t, "second")}}
	for _, name := range []string{"first", "second", "gzip"} { // the last has the images of both
		if flags, asked := set.answers(t, digestOf(t, petCase{files: petFiles{"a.parquet": parquetFile(t, name)}})); len(flags) != 2 {
			t.Errorf("no advice reads %s: %v", name, asked)
		}
	}
}

// TestNamesRepeatInSplits: labels say in which folder a training image is, but do not lead a test row there.
func TestNamesRepeatInSplits(t *testing.T) {
	files := pets(t, "train/{pet}/{half}.png", 8, petFiles{"train.csv": petRows("file,label", "{half}.png,{pet}", 0, 8), "test.csv": petRows("file,label", "{n}.png,{pet}", 0, 4)})
	for i := range 4 {
		files[fmt.Sprintf("test/%d.png", i)] = datafiles.Grey(t, 2, 2, byte(10+20*(8+i)))
	}
	sameAsFolders(t, "{split}/{pet}/{nn}.png", 12, map[string]petCase{"": {files: files, o: table(job.Table{Path: "train.csv"})}})
}

func TestColumnsOfImages(t *testing.T) {
	type pair struct {
		Image, Side, Mask []byte
		Label             string
	}
	type album struct {
		Views [][]byte
		Label string
	}
	black := datafiles.Grey(t, 2, 2, 0)
	pairs := petParquet(t, "a.parquet", 8, func(image []byte, pet string) pair { return pair{black, image, black, pet} })
	sameAsFolders(t, "{pet}/{n}.png", 8, map[string]petCase{"chosen": {files: pairs, o: table(job.Table{FileColumn: "Side"}), says: []string{"Image (images), Mask (images)"}}})
	_, err := petCase{files: pairs}.open(t)
	datafiles.CheckError(t, err, []string{"--file-column Image", "--file-column Side"})
	for want, files := range map[string]petFiles{
		"lists of images": petParquet(t, "a.parquet", 8, func(image []byte, pet string) album { return album{[][]byte{image, black}, pet} }),
		"to_parquet":      {"dataset_dict.json": []byte("{}"), "train/state.json": []byte("{}"), "train/data-00000-of-00001.arrow": {0xff}},
	} {
		_, err := petCase{files: files}.open(t)
		datafiles.CheckError(t, err, []string{want})
	}
}
