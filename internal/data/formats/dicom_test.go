package formats_test

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

const (
	dicomName, dicomID, dicomStudy = 0x00100010, 0x00100020, 0x0020000d
	patients                       = 20
)

// scans returns three files of each patient. name gets the class and the file's number.
func scans(name string, change func(d datafiles.DICOM, patient int)) map[string][]byte {
	files := map[string][]byte{}
	for i := range 3 * patients {
		d := datafiles.NewDICOM(2, 2, i, 50*i, 4000, 0).Text(dicomID, "LO", fmt.Sprint("P", i%patients))
		if change != nil {
			change(d, i%patients)
		}
		files[fmt.Sprintf(name, []string{"cat", "dog"}[i%2], i)] = d.File()
	}
	return files
}

func exports(t *testing.T, name string) map[string][]byte {
	files := map[string][]byte{}
	for i := range 3 * patients {
		files[fmt.Sprintf(name, []string{"cat", "dog"}[i%2], i)] = datafiles.Grey(t, 2, 2, byte(i))
	}
	return files
}

func union(parts ...map[string][]byte) map[string][]byte {
	all := map[string][]byte{}
	for _, part := range parts {
		maps.Copy(all, part)
	}
	return all
}

func oneFile(name, content string) map[string][]byte { return map[string][]byte{name: []byte(content)} }

var report = string(datafiles.DICOM{}.Text(0x00020002, "UI", "1.2.840.10008.5.1.4.1.1.88.11").File())

// told opens files, and returns all that the user is told about them.
func told(t *testing.T, files map[string][]byte, o data.Options) (*data.Set, string) {
	t.Helper()
	set := mustOpen(t, datafiles.Write(t, files), o)
	return set, filepath.ToSlash(fmt.Sprint(set.Notes, set.Warnings))
}

func TestDICOMSets(t *testing.T) {
	table := func(row string) map[string][]byte {
		text := "scan,label\n"
		for i := range 3 * patients {
			text += fmt.Sprintf(row, []string{"cat", "dog"}[i%2], i)
		}
		return oneFile("labels.csv", text)
	}
	preview := oneFile("preview.png", string(datafiles.Grey(t, 9, 9, 0)))
	want, _ := told(t, scans("%s/%02d.dcm", nil), data.Options{})
	for name, c := range map[string]struct {
		files   map[string][]byte
		exclude string
		says    string
	}{
		"UIDs":          {scans("%s/1.2.840.%02d", nil), "", "by PatientID, the 60 DICOM images are of 20 patients"},
		"preview":       {union(scans("%s/%02d.dcm", nil), preview), "", "such as preview.png"},
		"reports":       {union(scans("%s/%02d", nil), oneFile("cat/SR", report), oneFile("DICOMDIR", report)), "", "left out 2 DICOM files without pixels"},
		"table of IDs":  {union(scans("images/%.0sim%d.dcm", nil), table("im%[2]d,%[1]s\n"), preview), "", "20 patients"},
		"flat table":    {union(scans("%.0s%d.dcm", nil), table("%[2]d.dcm,%[1]s\n")), "", "20 patients"},
		"table of UIDs": {union(scans("%.0s1.2.840.%d", nil), table("1.2.840.%[2]d,%[1]s\n")), "", "20 patients"},
		"no exports":    {union(scans("%s/%02d.dcm", nil), exports(t, "%s/%02d.png")), "*.png", "20 patients"},
	} {
		for _, recorded := range []bool{false, true} {
			set, says := told(t, c.files, data.Options{Layout: job.Layout{Exclude: c.exclude}, Recorded: recorded})
			if set.Manifest.Digest() != want.Manifest.Digest() || !strings.Contains(says, c.says) || strings.Contains(says, "not an image") {
				t.Errorf("%s: another set, or %s lacks %q", name, says, c.says)
			}
		}
	}
}

func TestExportsBesideDICOM(t *testing.T) {
	want, _ := told(t, exports(t, "%s/%02d.png"), data.Options{})
	for _, o := range []data.Options{{}, {Recorded: true}, {Layout: job.Layout{Exclude: job.TableNone}}} {
		set, says := told(t, union(exports(t, "%s/%02d.png"), scans("%s/%02d.dcm", nil)), o)
		if set.Manifest.Digest() != want.Manifest.Digest() || !strings.Contains(says, "60 DICOM") || !o.Recorded && !strings.Contains(says, "*.png") {
			t.Errorf("%+v: another set, or %s", o.Layout, says)
		}
	}
	set, _ := told(t, union(exports(t, "%s/%02d.png"), scans("%s/s%02d.dcm", nil)), data.Options{Layout: job.Layout{Exclude: job.TableNone, Intensity: "full"}})
	if n := set.Manifest.Train + set.Manifest.Test; n != 120 {
		t.Errorf("--exclude none reads %d images", n)
	}
	set, _ = told(t, union(exports(t, "%s/%02d.png"), scans("%s/s%02d.dcm", nil)), data.Options{Recorded: true, Layout: job.Layout{Exclude: job.TableNone}})
	if set.Manifest.Digest() != want.Manifest.Digest() {
		t.Error("a released job file with --exclude none gives another set")
	}
}

func TestPatientsStayTogether(t *testing.T) {
	for name, c := range map[string]struct {
		change  func(d datafiles.DICOM, patient int)
		column  string
		says    string
		divided bool
	}{
		"IDs":   {says: "by PatientID"},
		"none":  {column: job.TableNone, divided: true},
		"names": {change: func(d datafiles.DICOM, p int) { d.Text(dicomID, "LO", "7").Text(dicomName, "PN", fmt.Sprint("N", p)) }, says: "by PatientName"},
		"some are empty": {change: func(d datafiles.DICOM, p int) {
			if d.Text(dicomStudy, "UI", fmt.Sprint("1.", p)); p < 15 {
				d.Text(dicomID, "LO", "")
			}
		}, says: "by PatientID or else StudyInstanceUID, the 60 DICOM images are of 20 patients or visits"},
		"nothing": {change: func(d datafiles.DICOM, _ int) { delete(d, dicomID) }, says: "do not tell patients apart", divided: true},
	} {
		set, says := told(t, scans("%s/%d", c.change), data.Options{Val: job.ValidationUnit / 5, Table: job.Table{GroupColumn: c.column}})
		splits, divided := map[int]string{}, false
		for _, split := range []string{data.Train, data.Val, data.Test} {
			files, err := set.Files(split)
			if err != nil || len(files) == 0 {
				t.Fatal(name, split, err)
			}
			for _, file := range files {
				var i int
				if _, err := fmt.Sscan(filepath.Base(file), &i); err != nil {
					t.Fatal(err)
				}
				divided = divided || splits[i%patients] != "" && splits[i%patients] != split
				splits[i%patients] = split
			}
		}
		if divided != c.divided || !strings.Contains(says, c.says) {
			t.Errorf("%s: divided: %v; %s", name, divided, says)
		}
	}
}

func TestNoImageIsPassedInSilence(t *testing.T) {
	foreign := map[string][]byte{
		"cat/a.psd": []byte("8BPS\x00\x01"), "cat/b.psd": []byte("8BPS\x00\x01"), "cat/c.svg": []byte("<svg/>"), "dog/d.nii.gz": datafiles.Gzip(t, []byte("x")),
		"dog/e": []byte("\x76\x2f\x31\x01\x02\x00"), "dog/f.xyz": []byte("\x01\x02\x03"),
	}
	const counts = "6 files in formats that are not read (2 .psd, 1 .nii.gz, 1 .svg, 1 .xyz, 1 OpenEXR)"
	further := map[string][]byte{"cat/g": []byte("\x00\x00\x00\x18ftypheic\x00\x00\x00\x00mif1"), "cat/h": []byte("P5 2 2 255\n\x00\x01\x02\x03")}
	all := union(exports(t, "%s/%d.png"), foreign, further, oneFile("README.md", "text"), oneFile("model.pt", "\x00"))

	want, _ := told(t, exports(t, "%s/%d.png"), data.Options{})
	set, says := told(t, all, data.Options{})
	if set.Manifest.Digest() != want.Manifest.Digest() {
		t.Error("the other files change the set")
	}
	for _, says := range []string{says, walked(t.Context(), datafiles.Write(t, all))} {
		if !strings.Contains(says, counts) || !strings.Contains(says, "2 images beside the others (1 HEIC, 1 PNM)") {
			t.Errorf("the notes are %s", says)
		}
	}

	only := datafiles.Write(t, foreign)
	_, err := data.OpenWith(t.Context(), "some", only, data.Options{})
	datafiles.CheckError(t, err, []string{"holds " + counts})
	if got := walked(t.Context(), only); !strings.Contains(got, "holds "+counts) {
		t.Errorf("the walk gives %s", got)
	}

	rows := union(exports(t, "%.0s%d.png"), oneFile("x.czi", "\x00"), oneFile("labels.csv", "file,label\n1.png,a\n2.png,b\n3.png,a\nx.czi,b\n"))
	_, err = data.OpenWith(t.Context(), "some", datafiles.Write(t, rows), data.Options{})
	datafiles.CheckError(t, err, []string{"a format that is not read (1 .czi)"})
}

func TestWalkDICOM(t *testing.T) {
	scan := string(datafiles.NewDICOM(1, 1, 1).File())
	t.Chdir(datafiles.Write(t, union(oneFile("only/1.2.3", scan), oneFile("only/DICOMDIR", report), oneFile("both/a.dcm", scan), oneFile("both/a.png", "text"))))
	want := "only/1.2.3; left out 1 DICOM file without pixels, as reports and DICOMDIR are, such as only/DICOMDIR; both/a.png; " +
		"left out 1 image beside the others (1 DICOM), such as both/a.dcm: to read them, put them into a folder of their own, or name them"
	if got := walked(t.Context(), "only", "both"); got != want {
		t.Errorf("got  %s\nwant %s", got, want)
	}
	var names []string
	for m, err := range (data.Search{All: true}).Images(t.Context(), []string{"both"}, func(note string) { t.Error(note) }) {
		if err != nil {
			t.Error(err)
		}
		names = append(names, filepath.Base(m.Name))
	}
	if !slices.Equal(names, []string{"a.dcm", "a.png"}) {
		t.Errorf("all images are %v", names)
	}
}

func TestPhotoCacheHasNoPatient(t *testing.T) {
	const side = 130 // which is worth caching
	cache := t.TempDir()
	told(t, scans("%s/%d", func(d datafiles.DICOM, p int) {
		maps.Copy(d, datafiles.NewDICOM(side, side, slices.Repeat([]int{p}, side*side)...).Text(dicomID, "LO", fmt.Sprint("PLANTED", p)))
	}), data.Options{PhotoCache: cache})
	entries, err := filepath.Glob(filepath.Join(cache, "*", "*"))
	if err != nil || len(entries) < patients {
		t.Fatalf("%d entries, %v", len(entries), err)
	}
	for _, path := range entries {
		if content, err := os.ReadFile(path); err != nil || strings.Contains(string(content), "PLANTED") {
			t.Errorf("%s names a patient, or %v", path, err)
		}
	}
}
