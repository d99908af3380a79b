package data_test

import (
	"bytes"
	"slices"
	"strings"
	"testing"

	"golang.org/x/text/encoding/unicode"

	"convoy/internal/data/sheet"
	"convoy/internal/test/datafiles"
)

var hints = sheet.Hints{
	IsEntry:   func(cell string) bool { return slices.Contains([]string{"a.png", "b.png", "1", "2"}, cell) },
	IsHeading: func(cell string) bool { return cell == "file" || cell == "label" },
}

// shown writes the headings and rows with / between them.
func shown(t *sheet.Table) string {
	rows := make([][]string, 1+len(t.Lines))
	for _, c := range t.Columns {
		if cells, _ := c.Size(); cells == 0 && c.Heading == "" {
			continue
		}
		rows[0] = append(rows[0], c.Heading)
		for i := range t.Lines {
			rows[i+1] = append(rows[i+1], c.Cell(i))
		}
	}
	var lines []string
	for _, r := range rows {
		lines = append(lines, strings.Join(r, "="))
	}
	return strings.Join(lines, "/")
}

func saved(t testing.TB) map[string][2]string {
	const clean, want = "file,label\na.png,café\nb.png,dog\n", "file=label/a.png=café/b.png=dog"
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(strings.ReplaceAll(clean, ",", "\t"))
	if err != nil {
		t.Fatal(err)
	}
	return map[string][2]string{
		"clean":           {clean, want},
		"UTF-16 and tabs": {wide, want},
		"mark and CRLF":   {"\ufeff" + strings.ReplaceAll(clean, "\n", "\r\n"), want},
		"CR":              {strings.ReplaceAll(clean, "\n", "\r"), want},
		"Windows-1252":    {strings.ReplaceAll(clean, "é", "\xe9"), want},
		"decomposed":      {strings.ReplaceAll(clean, "é", "e\u0301"), want},
		"sep":             {"sep=;\n" + strings.ReplaceAll(clean, ",", ";"), want},
		"titles":          {"Pets, by Ann\nVersion:,2\n\n" + clean, want},
		"empty cells":     {",,,\n,file,label,\n,a.png,café,\n,,,\n\n,b.png,dog", want},
		"quotes":          {"\"file\" , 'label'\n =\"a.png\" , \"café\" \nb.png,\u00a0dog", want},
		"joined":          {"file,label\na.png,café\nfile,label\nb.png,dog", want},
		"JSON Lines":      {`{"file": "a.png", "label": "caf\u00e9"}` + "\n\n" + `{"label": "dog", "file": "b.png"}`, want},
		"JSON":            {`[{"file": "a.png", "label": "café"}, {"file": "b.png", "label": "dog"}]`, want},
		"no header":       {"Pets\na.png   cat\nb.png dog\n", "=/a.png=cat/b.png=dog"},
		"other headings":  {"Tiere\nBild;Art\na.png;cat\nb.png;dog\n", "Bild=Art/a.png=cat/b.png=dog"},
		"first is absent": {"7,cat\n1,cat\n2,dog\n", "=/7=cat/1=cat/2=dog"},
		"pandas":          {"0,1\na.png,cat\nb.png,dog\n", "0=1/a.png=cat/b.png=dog"},
		"CelebA":          {"2\nBald Young\na.png -1  1\nb.png  1 -1\n", "=Bald=Young/a.png=-1=1/b.png=1=-1"},
		"inner separator": {"a.png;cat,dog\nb.png;cat,ox\n", "=/a.png=cat,dog/b.png=cat,ox"},
		"decimal commas":  {"case;age\nP7;30,1\nP8;52,2\n", "case=age/P7=30,1/P8=52,2"},
		"inner quotes":    {"file,label\na.png,5\" nail\nb.png,\"a \"\"b\"\"\nc\"\n", "file=label/a.png=5\" nail/b.png=a \"b\"\nc"},
	}
}

func TestSheetRead(t *testing.T) {
	for name, c := range saved(t) {
		if table, err := sheet.Read(t.Context(), strings.NewReader(c[0]), hints); err != nil {
			t.Errorf("%s: %v", name, err)
		} else if got := shown(table); got != c[1] {
			t.Errorf("%s: %q, want %q", name, got, c[1])
		}
	}
}

func TestSheetErrors(t *testing.T) {
	for text, want := range map[string]string{
		"file,label\na.png,\"cat\nb.png,dog\n":     "row 2 has a quote that does not end",
		"file,label\na.png,\"cat\nb.png,\"dog\"\n": "row 2 has a quote that does not end",
		"file,label\na.png,cat\nb.png,cat,dog\n":   "row 3 has 3 cells and the header has 2",
		"\x01\x02\x03\x04\x00":                     "is not text",
		`{"file": "a.png"}` + "\n" + `{"file": "b`: "ends in row 2",
		"// pets\n" + `{"file": "a.png"}`:          "row 1: invalid character '/'",
		`{'file': 'a.png'}`:                        "row 1: invalid character",
		`{"file": "a.png", "file": "b.png"}`:       "occurs twice",
	} {
		_, err := sheet.Read(t.Context(), strings.NewReader(text), hints)
		datafiles.CheckError(t, err, []string{want})
	}
}

// FuzzSheetRead checks that any table that is read has a counted cell in each row and column.
func FuzzSheetRead(f *testing.F) {
	for _, c := range saved(f) {
		f.Add([]byte(c[0]))
	}
	f.Add([]byte(`{"1": {"file": "1.jpg", "label": "cat"}, "2": {"file": "2.jpg", "tags": ["a"]}}`))
	f.Fuzz(func(t *testing.T, b []byte) {
		table, err := sheet.Read(t.Context(), bytes.NewReader(b), hints)
		if err == nil && table.HasRecords() {
			table, err = table.ByRecords(t.Context())
		} else if err == nil && len(b)%2 == 0 && len(table.Lines) > 0 {
			table, err = table.WithoutHeader()
		}
		if err != nil {
			return
		}
		for _, c := range table.Columns {
			counts := make([]int, len(c.Values))
			for _, at := range c.Cells {
				counts[at]++
			}
			if len(c.Cells) != len(table.Lines) || !slices.Equal(counts, c.Counts) {
				t.Fatalf("column %s of %d rows has the cells %d, counted as %d", c, len(table.Lines), c.Cells, c.Counts)
			}
		}
	})
}

func TestRepeatedNames(t *testing.T) {
	if got := sheet.DistinctNames([]string{"crane", "Crane", "crane "}); !slices.Equal(got, []string{"crane (0)", "Crane", "crane (2)"}) {
		t.Errorf("%q", got)
	}
}
