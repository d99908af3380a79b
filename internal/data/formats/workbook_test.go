package formats_test

import (
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/test/datafiles"
	"convoy/internal/test/s3test"
	"convoy/job"
)

func tab(name string, rows []byte) datafiles.Tab {
	return datafiles.Tab{Name: name, XML: datafiles.SheetData(string(rows))}
}

func book(t *testing.T, rows []byte) []byte { return datafiles.Workbook(t, tab("Sheet1", rows)) }

var (
	petLabels   = petRows("file,label", "{n}.png,{pet}", 0, 8)
	otherLabels = petRows("file,label", "{n}.png,x{half}", 0, 8)
)

func TestWorkbooks(t *testing.T) {
	with := func(files petFiles) petFiles { return pets(t, "images/{n}.png", 8, files) }
	hidden := tab("old", otherLabels)
	hidden.Attributes = `state="hidden"`
	two := with(petFiles{"a.xlsx": datafiles.Workbook(t, tab("old", otherLabels), tab("2024", petLabels))})
	sameAsFolders(t, "{pet}/{n}.png", 8, map[string]petCase{
		"found":    {files: with(petFiles{"a.xlsx": book(t, petLabels), "~$a.xlsx": []byte("\x03Ann")})},
		"macros":   {files: pets(t, "{n}.png", 8, petFiles{"a.XLSM": book(t, petLabels)})},
		"named":    {files: with(petFiles{"a.xlsx": book(t, petLabels), "b.csv": otherLabels}), named: "a.xlsx"},
		"flag":     {files: with(petFiles{"a.xlsx": book(t, petLabels), "b.csv": otherLabels}), o: table(job.Table{Path: "a.xlsx"})},
		"figures":  {files: with(petFiles{"a.xlsx": book(t, petLabels), "docs/logo.png": datafiles.Grey(t, 2, 2, 0)})},
		"by name":  {files: two, o: table(job.Table{Sheet: "2024"})},
		"by place": {files: two, o: table(job.Table{Sheet: "2"})},
		"one names images": {
			files: with(petFiles{"a.xlsx": datafiles.Workbook(t, tab("sums", []byte("class,count\ncat,3\ndog,5")), hidden, tab("empty", nil), tab("pets", petLabels))}),
			says:  []string{`read the sheet "pets" of a.xlsx`},
		},
		"storage": {files: pets(t, "Base1{half}/{n}.png", 8, petFiles{
			"Base10/a.xlsx": book(t, petRows("file,label", "{n}.png,{pet}", 0, 2)), "Base11/a.xlsx": book(t, petRows("file,label", "{n}.png,{pet}", 2, 4)),
			"Base12/a.xlsx": book(t, petRows("file,label", "{n}.png,{pet}", 4, 6)), "Base13/a.xlsx": book(t, petRows("file,label", "{n}.png,{pet}", 6, 8)),
		})},

		"beside classes":         {files: pets(t, "{pet}/{n}.png", 8, petFiles{"labels.xlsx": book(t, otherLabels)}), o: table(job.Table{Path: job.TableNone}), says: []string{"--labels labels.xlsx"}},
		"damaged beside classes": {files: pets(t, "{pet}/{n}.png", 8, petFiles{"labels.xlsx": book(t, otherLabels)[:99]}), says: []string{"damaged workbook"}},
		"beside CSV":             {files: with(petFiles{"z.csv": petLabels, "labels.xlsx": book(t, otherLabels), "train.xlsm": {0, 0, 1}}), o: table(job.Table{Path: "z.csv"})},
	})
	images := pets(t, "images/{n}.png", 12, petFiles{"train.xlsx": book(t, petLabels), "test.xlsx": book(t, petRows("file,label", "{n}.png,{pet}", 8, 12))})
	sameAsFolders(t, "{split}/{pet}/{nn}.png", 12, map[string]petCase{
		"splits":  {files: images},
		"brought": {files: images, o: table(job.Table{Path: "train.xlsx"})},
		"sources": {files: images, o: data.Options{Layout: job.Layout{TrainFrom: "train.xlsx", TestFrom: "test.xlsx"}}},
		"list": {
			files: pets(t, "{pet}/{nn}.png", 12, petFiles{"held.xlsx": book(t, petRows("", "{nn}.png", 8, 12))}),
			o:     data.Options{Layout: job.Layout{TestFrom: "held.xlsx"}},
		},
	})
}

func TestWorkbookErrors(t *testing.T) {
	with := func(tabs ...datafiles.Tab) petFiles {
		return pets(t, "images/{n}.png", 8, petFiles{"a.xlsx": datafiles.Workbook(t, tabs...)})
	}
	formula := tab("pets", petLabels)
	formula.XML = strings.Replace(formula.XML, `<c t="inlineStr"><is><t>cat</t></is></c>`, `<c><f>A1</f><v/></c>`, 1)
	two := with(tab("first try", otherLabels), tab("final", petLabels))
	for name, c := range map[string]petCase{
		"two sheets":  {files: two, says: []string{"several sheets", "--sheet final", "first try"}},
		"as a source": {files: two, o: data.Options{Layout: job.Layout{TrainFrom: "a.xlsx"}}, says: []string{"--sheet final"}},
		"no sheet":    {files: with(tab("pets", petLabels)), o: table(job.Table{Sheet: "pest"}), says: []string{"no such sheet", `"pets"`}},
		"no workbook": {files: pets(t, "{n}.png", 8, petFiles{"a.csv": petLabels}), o: table(job.Table{Sheet: "a"}), says: []string{"a.csv is not a workbook"}},
		"formula":     {files: with(formula), says: []string{"cell B3", "recalculate"}},
		"storage": {
			files: pets(t, "Base1{half}/{n}.png", 8, petFiles{"a.xlsx": book(t, petRows("file,grade", "{n}.png,{cat}", 0, 8))}),
			says:  []string{"--labels a.xlsx", "--labels none"},
		},
		"old format": {files: pets(t, "{n}.png", 8, petFiles{"a.xls": []byte("\xd0\xcf\x11\xe0")}), says: []string{"a.xls", "save it as .xlsx"}},
	} {
		t.Run(name, func(t *testing.T) {
			_, err := c.open(t)
			datafiles.CheckError(t, err, c.says)
		})
	}
}

// A run that took storage folders for classes keeps them, and one that reads the workbook records it.
func TestWorkbookInRecords(t *testing.T) {
	dir := datafiles.Write(t, pets(t, "part{half}/{n}.png", 8, petFiles{"labels.xlsx": book(t, petLabels)}))
	fresh, old := mustOpen(t, dir, data.Options{}), mustOpen(t, dir, data.Options{Recorded: true})
	again := mustOpen(t, dir, data.Options{Recorded: true, Table: job.Table{Path: fresh.LabelTable}})
	if fresh.Manifest.Classes != 2 || old.Manifest.Classes != 4 || again.Manifest.Digest() != fresh.Manifest.Digest() {
		t.Errorf("got %v, in an old record %v, and in its own %v", fresh.Manifest.ClassNames, old.Manifest.ClassNames, again.Manifest.ClassNames)
	}
}

func TestWorkbookInS3AndArchives(t *testing.T) {
	files, texts := pets(t, "images/{n}.png", 8, petFiles{"a.xlsx": book(t, petLabels)}), map[string]string{}
	for name, content := range files {
		texts[name] = string(content)
	}
	dir := datafiles.Write(t, files)
	want := mustOpen(t, dir, data.Options{}).Manifest.Digest()
	for _, place := range []string{s3test.Start(t).PutFolder("pets", dir), datafiles.Write(t, petFiles{"pets.zip": datafiles.Zip(t, texts)})} {
		if mustOpen(t, place, data.Options{}).Manifest.Digest() != want {
			t.Errorf("%s gives another set", place)
		}
	}
}

// TestWorkbookWriters reads what openpyxl, XlsxWriter and LibreOffice have written.
func TestWorkbookWriters(t *testing.T) {
	dir := datafiles.WrittenBy(t, "testdata/workbooks.py")
	written, _ := filepath.Glob(filepath.Join(dir, "*.xlsx")) // the pattern is valid
	if _, err := exec.LookPath("soffice"); err != nil {
		t.Log("LibreOffice is not installed")
	} else {
		c := exec.CommandContext(t.Context(), "soffice", append([]string{"-env:UserInstallation=file://" + t.TempDir(), "--headless", "--convert-to", "xlsx", "--outdir", filepath.Join(dir, "saved")}, written...)...)
		if said, err := c.CombinedOutput(); err != nil {
			t.Fatal(err, string(said))
		}
		for _, file := range written {
			if !strings.Contains(file, "zeros") { // it shows these too, until the user recalculates
				written = append(written, filepath.Join(dir, "saved", filepath.Base(file)))
			}
		}
	}
	images := filepath.Join(dir, "images")
	for _, file := range written {
		name := strings.TrimPrefix(file, dir)
		t.Run(name, func(t *testing.T) {
			if strings.Contains(name, "uncomputed") && !strings.Contains(name, "saved") {
				_, err := data.Stream(t.Context(), "pets", images, table(job.Table{Path: file}))
				datafiles.CheckError(t, err, []string{"cell B2", "never been computed"})
				return
			}
			kind, _, _ := strings.Cut(filepath.Base(file), "-")
			want := mustOpen(t, images, table(job.Table{Path: filepath.Join(dir, kind+".csv")}))
			if got := mustOpen(t, images, table(job.Table{Path: file})); got.Manifest.Digest() != want.Manifest.Digest() {
				t.Errorf("got %v, want %v: %q", got.Manifest.ClassNames, want.Manifest.ClassNames, got.Notes)
			}
		})
	}
}
