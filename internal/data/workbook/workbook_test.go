package workbook

import (
	"archive/zip"
	"bytes"
	"cmp"
	"fmt"
	"strings"
	"testing"

	"convoy/internal/data/sheet"
	"convoy/internal/test/datafiles"
)

const (
	styles = `<styleSheet ` + datafiles.Spreadsheet + `><numFmts><numFmt numFmtId="164" formatCode="000"/></numFmts><cellXfs>` +
		`<xf numFmtId="0"/><xf numFmtId="164"/><xf numFmtId="14"/><xf numFmtId="0"/><xf numFmtId="2"/></cellXfs></styleSheet>`
	texts = `<sst ` + datafiles.Spreadsheet + `><si><t>cat</t></si>` +
		`<si><r><t>big </t></r><r><rPr><b/></rPr><t>dog</t></r><rPh><t>inu</t></rPh></si></sst>`
)

func partsOf(worksheet string) map[string]string {
	parts := datafiles.WorkbookParts(datafiles.Tab{Name: "a name that is longer than Excel allows", XML: worksheet})
	parts["xl/styles.xml"], parts["xl/sharedStrings.xml"] = styles, texts
	return parts
}

func rows(xml string) string { return "<sheetData>" + xml + "</sheetData>" }

func merged(lines string, ranges ...string) string {
	return datafiles.SheetData(lines) + `<mergeCells><mergeCell ref="` + strings.Join(ranges, `"/><mergeCell ref="`) + `"/></mergeCells>`
}

func first(t *testing.T, file []byte) (Sheet, error) {
	sheets, err := Read(t.Context(), bytes.NewReader(file))
	if err != nil {
		return Sheet{}, err
	}
	return sheets[0], sheets[0].Err
}

func TestCellsReadAsShown(t *testing.T) {
	for cell, want := range map[string]string{
		`<c s="1"><v>7</v></c>`:                               "007",
		`<c><v>7.0</v></c>`:                                   "7",
		`<c s="4"><v>0.5</v></c>`:                             "0.50",
		`<c><v>0.30000000000000004</v></c>`:                   "0.3",
		`<c s="3"><v>20240131235959</v></c>`:                  "20240131235959",
		`<c s="3"><v>2.0240131235959E+13</v></c>`:             "20240131235959",
		`<c><v>12345678901234567891</v></c>`:                  "12345678901234567891",
		`<c s="2"><v>45322</v></c>`:                           "2024-01-31",
		`<c t="b"><v>1</v></c>`:                               "TRUE",
		`<c t="e"><f>NA()</f><v>#N/A</v></c>`:                 "#N/A",
		`<c t="s"><v>0</v></c>`:                               "cat",
		`<c t="s"><v>1</v></c>`:                               "big dog",
		`<c t="inlineStr"><is><t> 1E+5 </t></is></c>`:         "1E+5",
		`<c t="str"><f>LOWER("OX")</f><v>ox</v></c>`:          "ox",
		`<c s="1"><f>3+4</f><v>7</v></c>`:                     "007",
		`<c t="str"><f>""</f><v></v></c><c><v>1</v></c>`:      "1",
		`<c r="XFD1"><v>1</v></c></row><row r="9"><c s="1"/>`: "1",
	} {
		s, err := first(t, datafiles.Zip(t, partsOf(rows("<row>"+cell+"</row>"))))
		if err != nil || len(s.Rows) != 1 || strings.Join(s.Rows[0].Cells, ",") != want || len(s.Uncomputed) > 0 {
			t.Errorf("%s gives %+v and %v, want %s", cell, s, err, want)
		}
	}
}

func TestPropertiesOfTheWorkbook(t *testing.T) {
	parts := partsOf(rows(`<row r="2" hidden="1"><c s="2"><v>43860</v></c><c><f>A1</f><v>0</v></c></row><row><c><v>1</v></c></row>`))
	if s, err := first(t, datafiles.Zip(t, parts)); err != nil || len(s.Uncomputed) > 0 || s.HiddenRows != 1 {
		t.Errorf("got %+v and %v, want a computed 0 in a hidden row", s, err)
	}
	parts["xl/workbook.xml"] = strings.Replace(parts["xl/workbook.xml"], "<sheets>", `<workbookPr date1904="1"/><calcPr fullCalcOnLoad="1"/><sheets>`, 1)
	if s, err := first(t, datafiles.Zip(t, parts)); err != nil || fmt.Sprint(s.Uncomputed) != "[B2]" || s.Rows[0].Cells[0] != "2024-01-31" {
		t.Errorf("got %+v and %v, want a date of 1904 and a formula without a value", s, err)
	}
}

var hints = sheet.Hints{
	IsEntry:   func(cell string) bool { return strings.HasSuffix(cell, ".png") || cell == "2" },
	IsHeading: func(cell string) bool { return cell == "file" || cell == "label" },
}

func TestTables(t *testing.T) {
	for name, c := range map[string]struct{ xml, want string }{
		"title":           {merged("Pets\n\n,file,label\n,1.png,cat", "A1:C2"), "[] file[1.png] label[cat]"},
		"not in A1":       {datafiles.SheetData("\n,,file,,label,\n,,1.png,,cat\n,,"), "file[1.png] label[cat]"},
		"merged down":     {merged("file,label\n1.png,cat\n2.png,covered\n3.png", "B2:B1048576"), "file[1.png 2.png 3.png] label[cat cat cat]"},
		"tall rows":       {merged("file,label\n1.png,cat\n\n2.png,dog", "A2:A3", "B2:B3"), "file[1.png 2.png] label[cat dog]"},
		"two headings":    {merged("file,label\n,cat,dog\n1.png,1,0", "A1:A2", "B1:C1"), "file[1.png] cat[1] dog[0]"},
		"three headings":  {merged("file,label\n,pets,,wild\n,cat,dog,fox\n1.png,1,0,0", "B1:D1", "B2:C2"), "file[1.png] cat[1] dog[0] fox[0]"},
		"shared heading":  {merged("file,label\n1.png,cat,dog", "B1:C1"), "file[1.png] label[cat] label[dog]"},
		"missing image":   {merged("file,label\n1,cat,dog\n2,cat,ox", "B1:C1"), "file[1 2] label[cat cat] label[dog ox]"},
		"no last heading": {datafiles.SheetData("a,b\n1.png,cat,x"), "a[1.png] b[cat] [x]"},
		"whole sheet":     {merged("file,label\n1.png,cat", "A1:XFD1048576"), "file[] []"},
	} {
		s, err := first(t, datafiles.Zip(t, partsOf(c.xml)))
		table, errTable := sheet.FromRows(t.Context(), s.Rows, hints)
		if err := cmp.Or(err, errTable); err != nil {
			t.Fatal(name, err)
		}
		var got []string
		for _, column := range table.Columns {
			var cells []string
			for row := range table.Lines {
				cells = append(cells, column.Cell(row))
			}
			got = append(got, fmt.Sprint(column.Heading, cells))
		}
		if strings.Join(got, " ") != c.want {
			t.Errorf("%s: got %s, want %s", name, got, c.want)
		}
	}
}

// claiming returns a workbook whose archive states another size of the sheet.
func claiming(t *testing.T, size uint64) []byte {
	file := datafiles.Zip(t, partsOf(datafiles.SheetData("a,b")))
	r, err := zip.NewReader(bytes.NewReader(file), int64(len(file)))
	if err != nil {
		t.Fatal(err)
	}
	var b bytes.Buffer
	w := zip.NewWriter(&b)
	for _, f := range r.File {
		if strings.Contains(f.Name, "sheet1") {
			f.UncompressedSize64 = size
		}
		err = cmp.Or(err, w.Copy(f))
	}
	if err := cmp.Or(err, w.Close()); err != nil {
		t.Fatal(err)
	}
	return b.Bytes()
}

func TestRefusals(t *testing.T) {
	plain := datafiles.SheetData("a,b\nc,d")
	with := func(worksheet string, replaced ...string) []byte {
		parts := partsOf(worksheet)
		for i := 0; i < len(replaced); i += 2 {
			parts[replaced[i]] = replaced[i+1]
		}
		return datafiles.Zip(t, parts)
	}
	for name, c := range map[string]struct {
		file []byte
		want string
	}{
		"xls":         {[]byte(oleMagic + "W\x00o\x00r\x00k\x00"), "(.xls): open it"},
		"encrypted":   {[]byte(oleMagic + "E\x00n\x00c\x00r\x00y\x00p\x00t\x00e\x00d\x00P\x00a\x00c\x00k\x00a\x00g\x00e\x00"), "without a password"},
		"ods":         {datafiles.Zip(t, map[string]string{"content.xml": ""}), "(.ods)"},
		"xlsb":        {with(plain, "xl/workbook.bin", ""), "(.xlsb)"},
		"archive":     {datafiles.Zip(t, map[string]string{"a.csv": ""}), "without worksheets"},
		"cut file":    {with(plain)[:900], "damaged"},
		"cut sheet":   {with(plain[:len(plain)-20]), "damaged"},
		"gigabytes":   {claiming(t, 3<<30), "when it is unpacked"},
		"too small":   {claiming(t, 20), "damaged"},
		"too large":   {claiming(t, 2000), "damaged"},
		"no text":     {with(rows(`<row><c t="s"><v>2</v></c></row>`)), "cell A1 is missing"},
		"row order":   {with(rows(`<row r="2"/><row r="1"/>`)), "wrong number"},
		"cell order":  {with(rows(`<row><c r="B1"/><c r="A1"/></row>`)), "wrong place"},
		"deep":        {with(strings.Repeat("<a>", 100)), "too large"},
		"wide":        {with(rows(strings.Repeat(`<row><c r="XFD1"><v>1</v></c></row>`, 1000))), "million cells"},
		"overlap":     {with(merged("a,b\nc,d", "A1:B2", "A1:B2")), "overlap"},
		"styles":      {with(plain, "xl/styles.xml", strings.Replace(styles, `"14"`, `"x"`, 1)), "damaged"},
		"long format": {with(plain, "xl/styles.xml", strings.Replace(styles, "000", strings.Repeat("0", 2000), 1)), "number formats"},
		"long texts": {
			with(rows(strings.Repeat(`<row><c t="s"><v>0</v></c></row>`, 1000)), "xl/sharedStrings.xml", strings.Replace(texts, "cat", strings.Repeat("x", 1<<19), 1)),
			"when it is unpacked",
		},
	} {
		if _, err := first(t, c.file); err == nil || !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s: got %v, want %q", name, err, c.want)
		}
	}
	if err := guarded(func() error { panic("index") }); err == nil || !strings.Contains(err.Error(), "damaged workbook (index)") {
		t.Errorf("a panic gives %v", err)
	}
}

// FuzzWorkbook changes the parts, since few changes of an archive pass its checksums.
func FuzzWorkbook(f *testing.F) {
	f.Add(merged("file,label\n,cat,dog\n1.png,1,0", "A1:A2", "B1:C1"), styles, texts, uint16(0))
	f.Add(rows(`<row r="2"><c r="B2" s="1"><f>1</f><v>7</v></c><c s="2"><v>1e12</v></c><c t="s"><v>1</v></c></row>`), styles, texts, uint16(0))
	f.Fuzz(func(t *testing.T, worksheet, ownStyles, ownTexts string, flipped uint16) {
		parts := partsOf(worksheet)
		parts["xl/styles.xml"], parts["xl/sharedStrings.xml"] = ownStyles, ownTexts
		file := datafiles.Zip(t, parts)
		if flipped > 0 && int(flipped) < len(file) {
			file[flipped]++
		}
		s, err := first(t, file)
		if err != nil {
			if strings.Contains(err.Error(), "runtime error") && ownStyles == styles { // excelize may fail at a format
				t.Fatal(err)
			}
			return
		}
		for i, r := range s.Rows {
			if len(r.Cells) != len(s.Rows[0].Cells) || i > 0 && r.Line <= s.Rows[i-1].Line {
				t.Fatalf("the rows differ in length, or are out of order: %+v", s.Rows)
			}
		}
		if _, err := sheet.FromRows(t.Context(), s.Rows, hints); err != nil {
			t.Fatal(err)
		}
	})
}
