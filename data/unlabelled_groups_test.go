package data

import (
	"fmt"
	"testing"

	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

// ofPatients returns a set and a folder of unlabelled images. Patients 0 to 3 train, 4 and 5 test, and 6 is
// new. Each has some labelled images, except the new one, and two unlabelled ones. The set's table has rows for
// those of all but patient 0.
func ofPatients(t *testing.T, each int, dicom bool) (set, pool string) {
	labelled, unlabelled, table := map[string][]byte{}, map[string][]byte{}, "file,label,patient\n"
	for patient := range 7 {
		for k := range each + 2 {
			image := scene(uint64(10*patient+k), 8, 8)
			name, content := fmt.Sprintf("p%d_%d.png", patient, k), datafiles.PNG(t, image)
			if dicom {
				var pixels []int
				for _, p := range image.Pix {
					pixels = append(pixels, 16*int(p))
				}
				name, content = fmt.Sprintf("%x.dcm", image.Pix[:6]), datafiles.NewDICOM(8, 8, pixels...).Text(0x00100020, "LO", fmt.Sprint("P", patient)).File()
			}
			class := []string{"cat", "dog"}[patient%2]
			switch path := []string{"train/", "test/"}[patient/4] + class + "/" + name; {
			case k >= each:
				if unlabelled[name] = content; patient > 0 {
					table += fmt.Sprintf("%s,,P%d\n", name, patient)
				}
			case patient < 6:
				labelled[path], table = content, table+fmt.Sprintf("%s,%s,P%d\n", path, class, patient)
			}
		}
	}
	if !dicom {
		labelled["labels.csv"] = []byte(table)
	}
	return datafiles.Write(t, labelled), datafiles.Write(t, unlabelled)
}

func TestUnlabelledImagesOfTestGroupsAreKeptOut(t *testing.T) {
	pattern, column := Options{Layout: job.Layout{GroupPattern: `(p\d)_`}}, Options{Table: job.Table{GroupColumn: "patient"}}
	for name, c := range map[string]struct {
		o                         Options
		each                      int
		dicom, imported, recorded bool
		want                      core.UnlabelledLeaks
	}{
		"no groups":            {each: 3, o: Options{Table: job.Table{GroupColumn: job.TableNone}}},
		"a pattern":            {each: 3, o: pattern, want: core.UnlabelledLeaks{KeptOut: 4}},
		"an imported pattern":  {each: 3, o: pattern, imported: true, want: core.UnlabelledLeaks{KeptOut: 4}},
		"a recorded job":       {each: 3, o: pattern, recorded: true, want: core.UnlabelledLeaks{Grouped: core.Duplicates{Test: 6}}},
		"a pattern of folders": {each: 3, o: Options{Layout: job.Layout{GroupPattern: `/(p\d)_`}}, want: core.UnlabelledLeaks{Unknown: 14}},
		"a column":             {each: 3, o: column, want: core.UnlabelledLeaks{KeptOut: 4, Unknown: 2}},
		"an imported column":   {each: 3, o: column, imported: true, want: core.UnlabelledLeaks{Unknown: 14}},
		"DICOM":                {each: 3, dicom: true, want: core.UnlabelledLeaks{KeptOut: 4}},
		"DICOM, one of each":   {each: 1, dicom: true, want: core.UnlabelledLeaks{KeptOut: 4}},
		"imported DICOM":       {each: 3, dicom: true, imported: true, want: core.UnlabelledLeaks{Unknown: 14}},
	} {
		t.Run(name, func(t *testing.T) {
			dir, pool := ofPatients(t, c.each, c.dicom)
			if c.imported {
				dir, c.o = mustImport(t, dir, c.o), Options{}
			}
			set, _, err := WithUnlabelled(t.Context(), mustStream(t, dir, c.o), pool, Options{Scratch: t.TempDir(), Recorded: c.recorded})
			if err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = set.Close() })
			if c.want.Counted = true; set.Leaks.Unlabelled != c.want || set.Manifest.Unlabelled != 14-c.want.KeptOut {
				t.Errorf("%d images are added with %+v, want %+v; notes %q", set.Manifest.Unlabelled, set.Leaks.Unlabelled, c.want, set.Notes)
			}
		})
	}
}

func TestFoldsCountWhatTheyDivide(t *testing.T) {
	files := joined(numbered(t, "cat/%d.png", 0, 6), numbered(t, "dog/%d.png", 6, 12))
	for i := range 5 {
		files[fmt.Sprintf("cat/copy%d.png", i)] = files["cat/0.png"]
	}
	for ignore, want := range map[bool]int{false: 0, true: 6} {
		o := Options{Folds: 3, IgnoreDuplicates: ignore}
		set, err := core.InFolds(t.Context(), mustStream(t, datafiles.Write(t, files), o), o)
		if err != nil {
			t.Fatal(err)
		}
		if got := set.Leaks.Folds; got.Copies != want || got.Near != 0 || !got.Counted {
			t.Errorf("ignoring duplicates: %t: %+v, want %d copies", ignore, got, want)
		}
	}
}
