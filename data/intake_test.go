package data_test

import (
	"fmt"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/job"
)

func TestWhereNewPhotosTrain(t *testing.T) {
	for _, c := range []struct {
		paths string // of images; CLASS and N are filled in
		table bool
		read  job.Source
		want  string
	}{
		{paths: "CLASS/N.pgm", want: "."},
		{paths: "cat/N.pgm", want: "."},
		{paths: "IMG_N.pgm", want: "."},
		{paths: "new/day1/N.pgm new/day2/N.pgm", want: "."},
		{paths: "Training/CLASS/N.pgm Testing/CLASS/N.pgm", want: "Training"},
		{paths: "rps/CLASS/N.pgm rps-test-set/CLASS/N.pgm", want: "rps"},
		{paths: "cat/CLASS/N.pgm", want: "cat"},
		{paths: "v1/seg_train/seg_train/CLASS/N.pgm v1/seg_test/seg_test/CLASS/N.pgm", want: "v1/seg_train/seg_train"},
		{paths: "a/CLASS/N.pgm b/CLASS/N.pgm", read: job.Source{Layout: job.Layout{TrainFrom: "b", TestFrom: "a"}}, want: "b"},
		{paths: "images/N.pgm", table: true, want: "its labels come from the column label of labels.csv"},
		{paths: "CLASS.N.pgm", want: "its labels come from the paths"},
	} {
		t.Chdir(t.TempDir())
		table := "file,label\n"
		for i := range 12 {
			class := []string{"cat", "dog"}[i%2]
			for path := range strings.FieldsSeq(strings.NewReplacer("CLASS", class, "N", fmt.Sprint(i)).Replace(c.paths)) {
				putFile(t, "set/"+path, noisePGM(i, 2))
				table += path + "," + class + "\n"
			}
		}
		if c.table {
			putFile(t, "set/labels.csv", table)
		}
		place, err := data.FindIntake(t.Context(), "set", c.read, []string{"cat", "dog"}, nil)
		if err == nil && filepath.ToSlash(place.Folder) != c.want || err != nil && (len(c.want) < 25 || !strings.Contains(err.Error(), c.want)) {
			t.Errorf("%s: %q and %v, want %s", c.paths, place.Folder, err, c.want)
		}
	}
	inPets(t)
	if _, err := data.ImportFiles(t.Context(), "pets", "pets", "imported", data.Options{}); err != nil {
		t.Fatal(err)
	}
	putFile(t, "pets.zip", "")
	for dir, want := range map[string]string{"imported": "it is an imported set", "pets.zip": "it is an archive", "missing": "<nil>"} {
		if _, err := data.FindIntake(t.Context(), dir, job.Source{}, nil, nil); !strings.Contains(fmt.Sprint(err), want) {
			t.Errorf("%s: %v, want %s", dir, err, want)
		}
	}
}
