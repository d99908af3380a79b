package formats_test

import (
	"encoding/binary"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"convoy/data"
	"convoy/internal/data/core"
	"convoy/internal/test/datafiles"
	"convoy/job"
)

var byMass = table(job.Table{TargetColumn: "mass"})

// weighed returns pets with a table whose cells of the column mass have | between them.
func weighed(t *testing.T, separator, cells string) petFiles {
	lines := []string{"file" + separator + "mass"}
	for i, cell := range strings.Split(cells, "|") {
		lines = append(lines, fmt.Sprint(i, ".png", separator, cell))
	}
	return pets(t, "{n}.png", len(lines)-1, petFiles{"a.csv": []byte(strings.Join(lines, "\n"))})
}

// numbers returns the targets of the pets in their order, or the error.
func (c petCase) numbers(t *testing.T) string {
	set, err := c.open(t)
	if err != nil {
		return err.Error()
	}
	targets, err := core.TargetsOf(t.Context(), set)
	if err != nil {
		t.Fatal(err)
	}
	byPet, pixels := make([][]float64, 13), make([]byte, set.Manifest.ImageBytes())
	for _, split := range []core.Split{set.Train, set.Test} {
		for i := range split.Len() {
			label := split.Example(i, pixels)
			byPet[pixels[0]/20] = targets.Value(label).Numbers
		}
	}
	return fmt.Sprint(slices.Concat(byPet...))
}

func wantParts(t *testing.T, got, parts string) {
	t.Helper()
	datafiles.CheckError(t, errors.New(got), strings.Split(parts, "…"))
}

func TestCellsAsPeopleTypeThem(t *testing.T) {
	for cells, want := range map[string]string{
		"1,5|2.5|,5|7.":                "[1.5 2.5 0.5 7]",
		"1,5E-3|−2|+3| 4 |-0":          "[0.0015 -2 3 4 0]",
		"12.5%|3 %":                    "[12.5 3]",
		"1 234,5|1\u202f000|1'000'000": "[1234.5 1000 1e+06]",
		"1,234.5|1,234":                "[1234.5 1234]",
		"1.234,5|1.234|1,234":          "[1234.5 1234 1.234]",
		"1,234|0,125":                  "[1.234 0.125]",
		"1.234|7":                      "[1.234 7]",
		"7|1,234":                      `row 3 of a.csv has "1,234" in the column mass…1234 or 1.234…1,2340`,
		"2.5|1,234":                    "row 3…ambiguous",
		"2,5|1.234":                    "row 3…ambiguous",
		"980|1.250":                    "row 3…ambiguous",
		"1%|0.5|2%":                    "row 3…per cent",
		"1||2":                         "row 3…blank…--blank skip",
		"1|NaN|2":                      "row 3…--blank skip",
		"1|<5":                         "row 3…limit",
		"1|5 mm":                       "row 3…unit",
		"1|-Inf":                       "row 3…not finite",
		"1|1e31":                       "row 3…beyond",
		"1|1e999":                      "row 3…beyond",
		"4|4,0":                        "mass is constant",
	} {
		wantParts(t, petCase{files: weighed(t, "\t", cells), o: byMass}.numbers(t), want)
	}
	for _, cell := range []string{"3-5", "0x10", "1_000", "1.2.2024", "12:30", "1 2", "1,23,4", "-", "1e", ".", "--1", "[1]", "true"} {
		wantParts(t, petCase{files: weighed(t, "\t", "1|"+cell), o: byMass}.numbers(t), "row 3 of a.csv…column mass")
	}
	wantParts(t, petCase{files: weighed(t, ";", "7|1.234"), o: byMass}.numbers(t), "row 3…ambiguous")
}

func TestFaultyTablesOfNumbers(t *testing.T) {
	for lines, want := range map[string]string{
		"file,mass|0.png,2|1.png,1,5":         "row 3…quotes",
		"file,mass,note|0.png,2,|1.png,1,5,":  "row 3…1,5 without quotes",
		"file,mass,note|0.png,2|1.png,1,5":    "row 3…1,5 without quotes",
		"file,mass,|0.png,2,|1.png,1,5":       "row 3…1,5 without quotes",
		"bild,mass|0.png,2,7|1.png,1,5":       "row 2…2,7 without quotes",
		"file,mass,age|0.png,2,7|1.png,1,5":   "[2 1]",
		"file,mass|0.png,2|1.png,1|0.png,2.0": "[2 1]",
		"file,mass|0.png,2|1.png,1|0.png,3":   "row 2…row 4…2 and 3…column mass",
		"file,mass|0.png,2|1.png,1|2.png,3":   "--skip-broken",
		"file,weight|0.png,2|1.png,1":         `--target-column…no column "mass"`,
		"mass,nr|1,0|0,1":                     "[1 0]",
	} {
		files := pets(t, "{n}.png", 2, petFiles{"a.csv": []byte(strings.ReplaceAll(lines, "|", "\n"))})
		wantParts(t, petCase{files: files, o: byMass}.numbers(t), want)
	}
}

func TestTablesOfNumbersGiveOneDigest(t *testing.T) {
	const header, row = "file,mass,age,split", "{n}.png,{half}.5,1{half},{split}"
	o := table(job.Table{TargetColumn: "mass,age"})
	with := func(tables petFiles, change func(*data.Options)) petCase {
		c := petCase{files: pets(t, "{n}.png", 12, tables), o: o}
		if change != nil {
			change(&c.o)
		}
		return c
	}
	plain, reversed := string(petRows(header, row, 0, 12)), perPet(row, 0, 12)
	slices.Reverse(reversed)
	want, extra := digestOf(t, with(petFiles{"a.csv": []byte(plain)}, nil)), datafiles.Grey(t, 2, 2, 1)
	first, second := petRows("file,mass,age", "{n}.png,{half}.5,1{half}", 0, 8), petRows("Age;file;Mass", "1{half};{n}.png;{half},5", 8, 12)
	for name, c := range map[string]petCase{
		"reversed":  with(petFiles{"a.csv": []byte(header + "\n" + strings.Join(reversed, "\n"))}, nil),
		"numbered":  with(petFiles{"a.csv": []byte(plain)}, func(o *data.Options) { o.Table.TargetColumn = "2-3" }),
		"recorded":  with(petFiles{"a.csv": []byte(plain)}, func(o *data.Options) { o.Recorded = true }),
		"workbook":  with(petFiles{"a.xlsx": book(t, []byte(plain))}, nil),
		"JSON":      with(petFiles{"a.jsonl": petRows("", `{"file": "{n}.png", "mass": {half}.5, "age": "1{half}", "split": "{split}"}`, 0, 12)}, nil),
		"splits":    with(petFiles{"train.csv": first, "test.csv": second}, nil),
		"sources":   with(petFiles{"x.csv": first, "y.csv": second}, func(o *data.Options) { o.Layout.TrainFrom, o.Layout.TestFrom = "x.csv", "y.csv" }),
		"unrelated": with(petFiles{"a.csv": petRows("file,label", "{n}.png,{pet}", 0, 12), "b.csv": []byte(plain)}, nil),
		"blank":     with(petFiles{"a.csv": []byte(plain + "x.png,9,NA,train"), "x.png": extra}, func(o *data.Options) { o.Table.Blank = job.MarkSkip }),
		"broken":    with(petFiles{"a.csv": []byte(plain + "x.png,9,9,train\ny.png,?!,8,train"), "x.png": extra[:20]}, func(o *data.Options) { o.SkipBroken = true }),
		"excluded":  with(petFiles{"a.csv": []byte(plain + "x.png,9,9,train"), "x.png": extra, "convoy-corrections.csv": []byte("file,label,exclude\nx.png,,yes")}, nil),
	} {
		set, err := c.open(t)
		if err != nil {
			t.Errorf("%s: %v", name, err)
		} else if set.Manifest.Digest().String() != want || len(set.Warnings) > 0 || (len(set.LeftOut) > 0) != (c.files["x.png"] != nil) {
			t.Errorf("%s: %+v, warnings %v, left out %v", name, set.Manifest, set.Warnings, set.LeftOut)
		}
	}
}

func TestWorkbooksGiveStoredNumbers(t *testing.T) {
	for format, want := range map[string]string{
		"3": "[1234.5678 0.123]", "9": "[123456.78 12.3]", "14": "row 2…the date", "164": "row 2…the date", "165": "[1234.5678 0.123]",
	} {
		cells := datafiles.SheetData("file,,mass\n0.png,,1234.5678\n1.png,,0.12300000000000000001")
		cells = regexp.MustCompile(`t="inlineStr"><is><t>([\d.]+)</t></is>`).ReplaceAllString(cells, `s="1"><v>$1</v>`)
		parts := datafiles.WorkbookParts(datafiles.Tab{Name: "a", XML: cells})
		parts["xl/styles.xml"] = `<styleSheet ` + datafiles.Spreadsheet + `><numFmts><numFmt numFmtId="164" formatCode="dd.mm"/>
			<numFmt numFmtId="165" formatCode="[Red]0.0&quot; mm&quot;"/></numFmts><cellXfs><xf/><xf numFmtId="` + format + `"/></cellXfs></styleSheet>`
		wantParts(t, petCase{files: pets(t, "{n}.png", 2, petFiles{"a.xlsx": datafiles.Zip(t, parts)}), o: byMass}.numbers(t), want)
	}
}

func TestNumbersInParquet(t *testing.T) {
	type row struct {
		Image    []byte
		Single   float32
		Unsigned uint32
		Short    int32   `parquet:"short,decimal(2:9)"`
		Long     [2]byte `parquet:"long,decimal(1:4)"`
		Day      int32   `parquet:"day,date"`
	}
	files := petParquet(t, "a.parquet", 2, func(image []byte, pet string) row {
		if pet == "cat" {
			return row{Image: image}
		}
		return row{image, 0.1, 4e9, 150, [2]byte{0xff, 0xfb}, 19000}
	})
	for columns, want := range map[string]string{"2-5": "[0.1 4e+09 1.5 -0.5 0 0 0 0]", "day": "row 1…the date"} {
		wantParts(t, petCase{files: files, o: table(job.Table{TargetColumn: columns})}.numbers(t), want)
	}
}

func TestNumbersInArrays(t *testing.T) {
	values, err := binary.Append(nil, binary.LittleEndian, []float64{0.5, 7, -2, 8})
	if err != nil {
		t.Fatal(err)
	}
	files := petFiles{"x.npy": datafiles.NPY("|u1", false, []byte{0, 0, 0, 0, 20, 20, 20, 20}, 2, 2, 2), "y.npy": datafiles.NPY("<f8", false, values, 2, 2)}
	for columns, want := range map[string]string{"a,b": "[0.5 7 -2 8]", "2": "[7 8]", "a": "2 columns", "a,a": "its own name", "": "--target-column"} {
		wantParts(t, petCase{files: files, o: table(job.Table{TargetColumn: columns})}.numbers(t), want)
	}
}

func TestWhatContradictsTargets(t *testing.T) {
	files := weighed(t, ",", "1|2|3")
	for _, flag := range []string{"--label-column file", "--label-separator none", "--blank absent", "--uncertain skip"} {
		wantParts(t, petCase{files: files, o: table(flagsIn(flag + " --target-column mass").Table)}.numbers(t), "--target-column…"+flag)
	}
	files["convoy-corrections.csv"] = []byte("file,label\n0.png,7")
	wantParts(t, petCase{files: files, o: byMass}.numbers(t), "row 2…only exclude")
	wantParts(t, petCase{files: pets(t, "{pet}/{n}.png", 12, nil), o: byMass}.numbers(t), "no table…--target-column")
	wantParts(t, petCase{files: datafiles.TinyCIFAR10(), o: byMass}.numbers(t), "cifar10…--target-column")
	if got := flagsIn("--label-column a --blank absent --sheet 2").Without(flagsIn("--target-column b")).String(); got != "--sheet 2" {
		t.Errorf("of an earlier run's flags, %s remain", got)
	}
}

func TestMeasurementsOfferTheFlag(t *testing.T) {
	for _, row := range []string{"{n}.png;{n}7;train", "{n}.png;{n},05;train", "{n}.png;7{half};{split}"} {
		files := pets(t, "{n}.png", 12, petFiles{"a.csv": petRows("file;mass;split", row, 0, 12)})
		wantParts(t, petCase{files: files}.numbers(t), "`--target-column mass`")
	}
}
